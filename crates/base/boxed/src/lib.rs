//! [`macro@boxed`]: compiles an `async fn` once.
//!
//! The body of an `async fn` is compiled like a generic: again in every crate that awaits it, with all that it awaits. A
//! function that returns a boxed future is compiled in its own crate, at the price of one allocation for each call.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::visit_mut::{self, VisitMut};
use syn::{
    Error, FnArg, ImplItem, ImplItemFn, ItemImpl, Lifetime, ParenthesizedGenericArguments,
    Receiver, ReturnType, Type, TypeReference, parse_quote,
};

/// Makes an `async fn` without generic parameters return a boxed future that is `Send`. As before, nothing runs before
/// the first poll, and the arguments live as long as the future. All elided lifetimes become one.
///
/// ```
/// #[boxed::boxed]
/// async fn first_word(text: &str, _held: std::sync::Arc<()>) -> &str {
///     text.split(' ').next().unwrap_or_default()
/// }
///
/// let held = std::sync::Arc::new(());
/// let mut future = first_word("one two", held.clone());
/// assert_eq!(std::sync::Arc::strong_count(&held), 2);
/// let mut context = std::task::Context::from_waker(std::task::Waker::noop());
/// assert_eq!(future.as_mut().poll(&mut context), std::task::Poll::Ready("one"));
/// ```
///
/// On the implementation of a tonic service it replaces `#[async_trait]`. The bounds that a trait of that macro puts on
/// each method keep the compiler from caching its proofs that futures are `Send`, so the bodies move to inherent methods.
/// They must name an associated type by its definition, not through `Self`.
#[proc_macro_attribute]
pub fn boxed(_: proc_macro::TokenStream, item: proc_macro::TokenStream) -> proc_macro::TokenStream {
    let expanded = match syn::parse::<ItemImpl>(item.clone()) {
        Ok(service) => box_service(service),
        Err(_) => syn::parse(item).and_then(box_function),
    };
    expanded.unwrap_or_else(Error::into_compile_error).into()
}

fn box_function(mut function: ImplItemFn) -> syn::Result<TokenStream> {
    let signature = &mut function.sig;
    if signature.asyncness.take().is_none() || !signature.generics.params.is_empty() {
        let message = "`boxed` takes an `async fn` without generic parameters";
        return Err(Error::new_spanned(signature, message));
    }
    NameLifetimes.visit_signature_mut(signature);
    // The future takes whole arguments, also those that the body uses in part or not at all.
    let mut captures = TokenStream::new();
    for (index, input) in signature.inputs.iter_mut().enumerate() {
        captures.extend(match input {
            FnArg::Receiver(Receiver { self_token, .. }) => quote!(let _ = &#self_token;),
            FnArg::Typed(input) => {
                let name = match &*input.pat {
                    syn::Pat::Ident(named) => named.ident.clone(),
                    _ => format_ident!("argument_{index}"),
                };
                let pattern = std::mem::replace(&mut *input.pat, parse_quote!(#name));
                quote!(let _ = &#name; let #pattern = #name;)
            }
        });
    }
    let (output, body) = (output_of(&signature.output), &function.block.stmts);
    signature.generics = parse_quote!(<'boxed>);
    signature.output = boxed_future(&output, &parse_quote!('boxed));
    function.block = parse_quote!({
        Box::pin(async move {
            // Names the output's type before the body's `?` and `return` need it.
            if let Some(output) = None::<#output> {
                return output;
            }
            #captures
            #(#body)*
        })
    });
    Ok(quote!(#[allow(clippy::redundant_locals, clippy::type_complexity)] #function))
}

fn box_service(mut service: ItemImpl) -> syn::Result<TokenStream> {
    let mut bodies = TokenStream::new();
    for item in &mut service.items {
        let ImplItem::Fn(method) = item else { continue };
        let Some(FnArg::Typed(request)) = method.sig.inputs.last() else {
            return Err(Error::new_spanned(&method.sig, "an RPC takes a request"));
        };
        let (name, request) = (&method.sig.ident, &request.ty);
        let inherent = format_ident!("{name}_rpc");
        let mut body = method.clone();
        body.sig.ident = inherent.clone();
        bodies.extend(box_function(body)?);
        let output = boxed_future(&output_of(&method.sig.output), &parse_quote!('future));
        *method = parse_quote! {
            fn #name<'this, 'future>(&'this self, request: #request) #output
            where
                'this: 'future,
                Self: 'future,
            {
                self.#inherent(request)
            }
        };
    }
    let name = &service.self_ty;
    Ok(quote!(impl #name { #bodies } #service))
}

fn output_of(output: &ReturnType) -> Type {
    match output {
        ReturnType::Default => parse_quote!(()),
        ReturnType::Type(_, output) => (**output).clone(),
    }
}

fn boxed_future(output: &Type, lifetime: &Lifetime) -> ReturnType {
    let future =
        quote!(dyn ::std::future::Future<Output = #output> + ::std::marker::Send + #lifetime);
    parse_quote!(-> ::std::pin::Pin<Box<#future>>)
}

/// Gives every elided lifetime of a signature the name `'boxed`.
struct NameLifetimes;

impl VisitMut for NameLifetimes {
    fn visit_receiver_mut(&mut self, receiver: &mut Receiver) {
        if let Some((_, lifetime)) = &mut receiver.reference {
            lifetime.get_or_insert_with(|| parse_quote!('boxed));
        }
        visit_mut::visit_receiver_mut(self, receiver);
    }

    fn visit_type_reference_mut(&mut self, reference: &mut TypeReference) {
        reference
            .lifetime
            .get_or_insert_with(|| parse_quote!('boxed));
        visit_mut::visit_type_reference_mut(self, reference);
    }

    fn visit_lifetime_mut(&mut self, lifetime: &mut Lifetime) {
        if lifetime.ident == "_" {
            *lifetime = parse_quote!('boxed);
        }
    }

    /// The lifetimes in `Fn(&T)` belong to that trait.
    fn visit_parenthesized_generic_arguments_mut(&mut self, _: &mut ParenthesizedGenericArguments) {
    }
}
