//! Takes one request through the gate, the session and the routes.
//!
//! The caller's thread does only what costs nothing. Pages and their streams run on the runtime given to
//! [`Console::start`].

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody};
use axum::http::header::{ACCEPT, ALLOW};
use axum::http::request::Parts;
use axum::http::{Extensions, HeaderValue, Method, Request, StatusCode};
use axum::response::{IntoResponse, Response};
use boxed::boxed;
use futures_util::StreamExt;
use maud::html;
use model::{Clock, ClusterId};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Code;
use tonic::service::Routes;

use crate::address::{FormFields, PageAddress};
use crate::api::{CHANGE_TIMEOUT, READ_TIMEOUT, VisitorApi, across_handovers};
use crate::layout::{self, BarePage};
use crate::records::ReadSlots;
use crate::reply::{PageError, PageReply, PageResult};
use crate::session::{self, SIGN_IN, SIGN_OUT};
use crate::settings::ConsoleSettings;
use crate::visit::Visit;
use crate::{assets, cookies, gate, routes};

/// Pages rendered at once. A stream gives up its slot when it begins.
const REQUESTS_MAX: usize = 16;
const SLOT_WAIT_MAX: Duration = Duration::from_secs(5);
const PAGE_TIME_MAX: Duration = Duration::from_secs(20);
/// Holds a value of 1 MiB in which every byte is percent-encoded.
const FORM_BYTES_MAX: usize = 4 << 20;
const SIGN_IN_BYTES_MAX: usize = 16 << 10;
const FORM_TIME_MAX: Duration = Duration::from_secs(15);
/// A stream ends if the browser takes nothing for this long.
const STALL_MAX: Duration = Duration::from_secs(10);
const STOPPING: &str = "The broker is stopping";

/// The console of one broker. Until [`Console::start`] it says that the broker is starting.
pub struct Console {
    settings: Arc<ConsoleSettings>,
    clock: Arc<dyn Clock>,
    stage: watch::Sender<ConsoleStage>,
    requests: Arc<Semaphore>,
    slots: ReadSlots,
}

#[derive(Clone)]
enum ConsoleStage {
    Starting,
    Serving(Routes, Handle),
    Stopping,
}

/// What the server knows about a request's connection.
#[derive(Clone, Debug)]
pub struct ConsoleConnection {
    /// The address of the other end.
    pub peer: IpAddr,
    /// Whether it uses TLS.
    pub is_encrypted: bool,
    /// Whether the client has shown a valid certificate.
    pub has_certificate: bool,
    /// Whether the cluster is closed, or assumed to be.
    pub is_cluster_closed: bool,
    /// `None` until the broker has joined its cluster.
    pub cluster: Option<ClusterId>,
    /// The extensions by which the gRPC services recognise the connection.
    pub origin: Extensions,
    /// Counts the pages and streams in progress on it. Their total over all connections is bounded.
    pub responses: Arc<AtomicUsize>,
}

impl Console {
    /// A console that has no API yet.
    pub fn new(settings: ConsoleSettings, clock: Arc<dyn Clock>) -> Self {
        Self {
            settings: Arc::new(settings),
            clock,
            stage: watch::Sender::new(ConsoleStage::Starting),
            requests: Arc::new(Semaphore::new(REQUESTS_MAX)),
            slots: ReadSlots::default(),
        }
    }

    /// Renders pages from these gRPC services, on this runtime.
    pub fn start(&self, routes: Routes, runtime: Handle) {
        self.stage
            .send_replace(ConsoleStage::Serving(routes, runtime));
    }

    /// Releases the services, and tells further visitors that the broker is stopping.
    pub fn stop(&self) {
        self.stage.send_replace(ConsoleStage::Stopping);
    }

    /// Answers a request; `None` if a program asks for a path that is not the console's. Dropping the future cancels a
    /// GET, but not a POST that has begun.
    #[boxed]
    pub async fn respond(
        &self,
        connection: ConsoleConnection,
        request: Request<Body>,
    ) -> Option<Response> {
        let (head, body) = request.into_parts();
        let address =
            PageAddress::parse(head.uri.path_and_query().map_or("/", |path| path.as_str()));
        let is_encrypted = connection.is_encrypted;
        let is_read = head.method == Method::GET || head.method == Method::HEAD;
        // Assets are the same for every cluster, and a refusal needs its style sheet too.
        let mut response = if is_read && let Some(asset) = assets::serve(head.uri.path()) {
            asset
        } else if !is_browser(&head) && !is_console_path(&address) {
            return None;
        } else if !is_read && head.method != Method::POST {
            let allowed = [(ALLOW, HeaderValue::from_static("GET, HEAD, POST"))];
            (
                StatusCode::METHOD_NOT_ALLOWED,
                allowed,
                "use GET, HEAD or POST\n",
            )
                .into_response()
        } else {
            self.admit(connection, head, address, body).await
        };
        gate::protect(response.headers_mut(), is_encrypted);
        Some(response)
    }

    async fn admit(
        &self,
        connection: ConsoleConnection,
        head: Parts,
        address: PageAddress,
        mut body: Body,
    ) -> Response {
        let host = match gate::check(&self.settings, &connection, &head) {
            Ok(host) => host.to_owned(),
            Err(refusal) => return refusal.page().respond(&head.headers),
        };
        let is_protected = connection.is_encrypted || self.settings.allows_plaintext_passwords;
        if connection.is_cluster_closed && !is_protected {
            return session::demand_tls(&self.settings, &head.headers, &host, &address);
        }
        let headers = head.headers.clone();
        let again = address.clone();
        let wait = |title, detail: &str| BarePage::waiting(&again, title, detail).respond(&headers);
        let stopping = || {
            let detail = "Any other broker of the cluster serves the same console.";
            wait(STOPPING, detail)
        };
        let stage = self.stage.borrow().clone();
        let (routes, runtime) = match stage {
            ConsoleStage::Serving(routes, runtime) => (routes, runtime),
            ConsoleStage::Starting => {
                let detail =
                    "It is recovering its data or waiting for its cluster; `/readyz` says which.";
                return wait("The broker is starting", detail);
            }
            ConsoleStage::Stopping => return stopping(),
        };
        let mut visit = self.visit(&connection, &head, &host, address, routes);
        if head.method == Method::POST && visit.address.path() == SIGN_IN {
            // Anyone may send this form, so it must arrive before it takes a slot.
            match read_form(std::mem::take(&mut body), SIGN_IN_BYTES_MAX).await {
                Ok(form) => visit.form = form,
                Err(error) => return layout::bare_error(&error, &visit.address).respond(&headers),
            }
        }
        let slot = timeout(SLOT_WAIT_MAX, self.requests.clone().acquire_owned());
        let Ok(Ok(slot)) = slot.await else {
            let detail = format!(
                "It renders {REQUESTS_MAX} pages at a time, and has not acted on this request."
            );
            return wait("The console is busy", &detail);
        };
        let (mut sender, receiver) = oneshot::channel();
        let is_post = head.method == Method::POST;
        runtime.spawn(async move {
            let _counted = ResponseInProgress::new(connection.responses.clone());
            let response = tokio::select! {
                response = render(visit, head, body, &connection) => response,
                () = sender.closed(), if !is_post => return,
            };
            drop(slot);
            relay(response, sender).await;
        });
        match receiver.await {
            Ok(response) => response,
            Err(_) if is_post => cut_off().respond(&headers),
            Err(_) => stopping(),
        }
    }

    fn visit(
        &self,
        connection: &ConsoleConnection,
        head: &Parts,
        host: &str,
        address: PageAddress,
        routes: Routes,
    ) -> Visit {
        let scheme = if connection.is_encrypted {
            "https"
        } else {
            "http"
        };
        let is_post = head.method == Method::POST;
        Visit {
            api: VisitorApi {
                client_id: "console",
                routes,
                origin: connection.origin.clone(),
                authorization: None,
                timeout: Some(if is_post {
                    CHANGE_TIMEOUT
                } else {
                    READ_TIMEOUT
                }),
            },
            address,
            form: FormFields::default(),
            site: format!("{scheme}://{host}"),
            now: self.clock.now().as_millis(),
            clock: self.clock.clone(),
            is_cluster_closed: connection.is_cluster_closed,
            is_linked_from_elsewhere: gate::may_be_linked_from_elsewhere(&head.headers, host),
            settings: self.settings.clone(),
            slots: self.slots.clone(),
        }
    }
}

/// For an action that the broker's stop has cancelled. It does not reload, so that it is read.
fn cut_off() -> BarePage {
    let content = html! {
        p { "The change may have been made, in whole or in part. Check on another broker before you repeat it." }
    };
    BarePage::new(StatusCode::SERVICE_UNAVAILABLE, STOPPING, content)
}

fn is_browser(head: &Parts) -> bool {
    let accepted = head
        .headers
        .get(ACCEPT)
        .and_then(|value| value.to_str().ok());
    accepted.is_some_and(|accepted| accepted.contains("text/html"))
}

fn is_console_path(address: &PageAddress) -> bool {
    let segments = address.segments();
    let first = segments.first().map(String::as_str);
    matches!(address.path(), SIGN_IN | SIGN_OUT)
        || first.is_none_or(|first| routes::FIRST_SEGMENTS.contains(&first))
}

async fn render(
    mut visit: Visit,
    head: Parts,
    body: Body,
    connection: &ConsoleConnection,
) -> Response {
    let viewer = match session::identify(&mut visit, &head, connection).await {
        Ok(viewer) => viewer,
        Err(response) => return *response,
    };
    let reply = match head.method == Method::POST {
        true => act(&mut visit, body).await,
        false => show(&visit).await,
    };
    let page = match reply {
        Ok(PageReply::Page(page)) => page,
        Ok(PageReply::Raw(response)) => return response,
        Ok(PageReply::Redirect { to, notice }) => {
            let mut response = layout::redirect(&to.to_string());
            if let Some(notice) = notice {
                cookies::set_notice(&mut response, &notice);
            }
            return response;
        }
        Err(error) => layout::error_page(&error, &visit.address, head.method == Method::POST),
    };
    layout::respond(&visit, &viewer, &head.headers, page)
}

async fn show(visit: &Visit) -> PageResult {
    let segments = visit.address.segments();
    let path: Vec<&str> = segments.iter().map(String::as_str).collect();
    let showing = across_handovers(|| routes::show(visit, &path, None));
    let shown = timeout(PAGE_TIME_MAX, showing).await;
    shown.unwrap_or_else(|_| {
        let message = format!(
            "the page was not ready within {} s",
            PAGE_TIME_MAX.as_secs()
        );
        Err(PageError::new(Code::DeadlineExceeded, message))
    })
}

async fn act(visit: &mut Visit, body: Body) -> PageResult {
    visit.form = read_form(body, FORM_BYTES_MAX).await?;
    let segments = visit.address.segments();
    let path: Vec<&str> = segments.iter().map(String::as_str).collect();
    routes::act(visit, &path).await
}

async fn read_form(body: Body, bytes_max: usize) -> Result<FormFields, PageError> {
    /// Each field costs two allocations, however short it is.
    const FIELDS_MAX: usize = 20_000;
    let read = timeout(FORM_TIME_MAX, axum::body::to_bytes(body, bytes_max)).await;
    let problem = match read {
        Ok(Ok(bytes)) if bytes.split(|byte| *byte == b'&').count() <= FIELDS_MAX => {
            return Ok(FormFields::parse(&bytes));
        }
        Ok(Ok(_)) => format!("has more than {FIELDS_MAX} fields"),
        Ok(Err(_)) => format!(
            "is incomplete or larger than {}",
            readable::size(bytes_max as i64)
        ),
        Err(_) => format!("did not arrive within {} s", FORM_TIME_MAX.as_secs()),
    };
    Err(PageError::invalid(format!(
        "the form {problem}, so nothing was changed; send less, or use `strand`"
    )))
}

/// Hands the response to the connection. A stream is polled here, so that its rendering stays on this runtime.
async fn relay(response: Response, sender: oneshot::Sender<Response>) {
    if response.body().size_hint().exact().is_some() {
        // The browser may have left.
        let _ = sender.send(response);
        return;
    }
    let (head, body) = response.into_parts();
    let (chunks, receiver) = mpsc::channel::<Result<Bytes, axum::Error>>(1);
    let relayed = Body::from_stream(ReceiverStream::new(receiver));
    // If the browser has left, this closes `chunks`.
    let _ = sender.send(Response::from_parts(head, relayed));
    let mut body = body.into_data_stream();
    loop {
        let chunk = tokio::select! {
            chunk = body.next() => chunk,
            () = chunks.closed() => None,
        };
        let Some(chunk) = chunk else { return };
        if chunks.send_timeout(chunk, STALL_MAX).await.is_err() {
            return;
        }
    }
}

/// Counts in [`ConsoleConnection::responses`] until it is dropped.
struct ResponseInProgress(Arc<AtomicUsize>);

impl ResponseInProgress {
    fn new(responses: Arc<AtomicUsize>) -> Self {
        responses.fetch_add(1, Ordering::Relaxed);
        Self(responses)
    }
}

impl Drop for ResponseInProgress {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_route_is_a_path_of_the_console() {
        let arms = include_str!("routes.rs")
            .lines()
            .filter(|line| line.contains("] =>"));
        let firsts: Vec<_> = arms.filter_map(|arm| arm.split('"').nth(1)).collect();
        assert!(firsts.contains(&"topics"));
        for first in firsts {
            assert!(is_console_path(&PageAddress::parse(first)), "{first}");
        }
        assert!(!is_console_path(&PageAddress::parse("/metrics/topics")));
    }

    #[tokio::test(start_paused = true)]
    async fn a_form_is_bounded_in_size_and_time() {
        let form = read_form(Body::from("a=1"), 3).await.unwrap();
        assert_eq!(form.text("a"), "1");
        let large = read_form(Body::from("a=12"), 3).await.unwrap_err();
        assert!(large.message.contains("larger than 3 B"));
        let silent = futures_util::stream::pending::<Result<Bytes, axum::Error>>();
        let slow = read_form(Body::from_stream(silent), 3).await.unwrap_err();
        assert!(slow.message.contains("did not arrive"));
    }

    #[tokio::test]
    async fn a_stream_is_relayed_until_the_browser_leaves() {
        let first = futures_util::stream::iter([Ok::<_, axum::Error>(Bytes::from("one"))]);
        let endless = Body::from_stream(first.chain(futures_util::stream::pending()));
        let (sender, receiver) = oneshot::channel();
        let relaying = tokio::spawn(relay(Response::new(endless), sender));
        let mut body = receiver.await.unwrap().into_body().into_data_stream();
        assert_eq!(body.next().await.unwrap().unwrap(), "one");
        drop(body);
        relaying.await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_that_is_not_read_ends() {
        let chunks = futures_util::stream::repeat_with(|| Ok::<_, axum::Error>(Bytes::from("one")));
        let (sender, _receiver) = oneshot::channel();
        let relaying = relay(Response::new(Body::from_stream(chunks)), sender);
        timeout(2 * STALL_MAX, relaying).await.unwrap();
    }
}
