//! The functions of C's `math.h`, by the system's library where Rust calls it, and otherwise by `libm`.

use formats::Val;
use jaq_core::native::{bome, v};

use super::{number, two_filters, with_pairs};
use crate::jq::JqFunction;

macro_rules! of_one {
    ($name:literal, $function:expr) => {
        ($name, v(0), |(_, value)| {
            bome(number(&value).map($function).map(Val::from))
        })
    };
}

macro_rules! of_two {
    ($name:literal, $function:expr) => {
        ($name, two_filters(), |call| {
            with_pairs(call, |_, first, last| {
                let function: fn(f64, f64) -> f64 = $function;
                bome(number(&first).and_then(|it| Ok(function(it, number(&last)?).into())))
            })
        })
    };
}

pub(super) fn all() -> Vec<JqFunction> {
    vec![
        of_one!("sqrt", f64::sqrt),
        of_one!("cbrt", f64::cbrt),
        of_one!("exp", f64::exp),
        of_one!("exp2", f64::exp2),
        of_one!("exp10", |it| 10_f64.powf(it)),
        of_one!("expm1", f64::exp_m1),
        of_one!("log", f64::ln),
        of_one!("log2", f64::log2),
        of_one!("log10", f64::log10),
        of_one!("log1p", f64::ln_1p),
        of_one!("sin", f64::sin),
        of_one!("cos", f64::cos),
        of_one!("tan", f64::tan),
        of_one!("asin", f64::asin),
        of_one!("acos", f64::acos),
        of_one!("atan", f64::atan),
        of_one!("sinh", f64::sinh),
        of_one!("cosh", f64::cosh),
        of_one!("tanh", f64::tanh),
        of_one!("asinh", libm::asinh),
        of_one!("acosh", libm::acosh),
        of_one!("atanh", libm::atanh),
        of_one!("erf", libm::erf),
        of_one!("erfc", libm::erfc),
        of_one!("gamma", libm::lgamma),
        of_one!("lgamma", libm::lgamma),
        of_one!("tgamma", libm::tgamma),
        of_one!("j0", libm::j0),
        of_one!("j1", libm::j1),
        of_one!("y0", libm::y0),
        of_one!("y1", libm::y1),
        of_one!("rint", f64::round_ties_even),
        of_one!("nearbyint", f64::round_ties_even),
        of_one!("logb", binary_exponent),
        of_one!("significand", |it| 2.0 * libm::frexp(it).0),
        of_one!("frexp", |it| pair(libm::frexp(it))),
        of_one!("modf", |it| pair(libm::modf(it))),
        of_one!("lgamma_r", |it| pair(libm::lgamma_r(it))),
        of_two!("pow", f64::powf),
        of_two!("atan2", f64::atan2),
        of_two!("hypot", f64::hypot),
        of_two!("copysign", f64::copysign),
        of_two!("fmax", libm::fmax),
        of_two!("fmin", libm::fmin),
        of_two!("fdim", libm::fdim),
        of_two!("fmod", libm::fmod),
        of_two!("drem", libm::remainder),
        of_two!("remainder", libm::remainder),
        of_two!("nextafter", libm::nextafter),
        of_two!("nexttoward", libm::nextafter),
        of_two!("ldexp", scaled),
        of_two!("scalbln", scaled),
        of_two!("scalb", |it, exponent| match exponent.fract() {
            0.0 => scaled(it, exponent),
            _ if exponent.is_infinite() => it * exponent.exp2(),
            _ => f64::NAN,
        }),
        of_two!("jn", |order, it| libm::jn(order as i32, it)),
        of_two!("yn", |order, it| libm::yn(order as i32, it)),
        ("_fma", v(3), |(mut arguments, _)| {
            let [term, other, factor] = [(); 3].map(|()| number(&arguments.pop_var()));
            bome(factor.and_then(|it| Ok(it.mul_add(other?, term?).into())))
        }),
    ]
}

fn binary_exponent(real: f64) -> f64 {
    match real.is_finite() && real != 0.0 {
        true => libm::ilogb(real).into(),
        false => real.abs().log2(),
    }
}

fn scaled(real: f64, exponent: f64) -> f64 {
    libm::scalbn(real, exponent as i32)
}

fn pair((first, second): (f64, impl Into<f64>)) -> Val {
    [first, second.into()].into_iter().map(Val::from).collect()
}
