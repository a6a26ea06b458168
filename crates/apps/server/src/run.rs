//! The entry point of `strand broker`.

use std::io::Write;

use segment_log::disk::install_bus_error_handler;
use tokio::runtime::Builder;

use crate::open_files::raise_open_files_limit;
use crate::process::{ReadyBroker, serve};
use crate::settings::print::{print_config, print_config_json};
use crate::settings::sources::Sources;
use crate::settings::{Settings, variables};
use crate::signals::Signals;
use crate::{BrokerArgs, RunError, logging};

/// Runs a broker until SIGTERM or SIGINT. Prints the ready line once it serves. `prints_json` selects the format of
/// `--print-config`.
///
/// # Errors
/// [`RunError::exit_code`] gives the process's exit code.
pub fn run(args: BrokerArgs, prints_json: bool) -> Result<(), RunError> {
    let environment = |name: &str| std::env::var_os(name);
    let sources = Sources::gather(&args.flags, &environment)?;
    let settings = Settings::resolve(&sources)?;
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    let warnings = variables::warnings(names);
    if args.print_config {
        for warning in warnings {
            writeln!(std::io::stderr(), "warning: {warning}")?;
        }
        let config = match prints_json {
            true => print_config_json(&sources)?,
            false => print_config(&sources)?,
        };
        return Ok(std::io::stdout().write_all(config.as_bytes())?);
    }
    logging::start(&settings.log_level, settings.log_format);
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    raise_open_files_limit();
    install_bus_error_handler()?;
    raise_heap_thresholds();
    // This runtime handles signals, HTTP and periodic tasks. Connections and partitions run on the core threads.
    let runtime = Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let signals = Signals::catch()?;
        serve(settings, signals.first(), print_ready).await
    })
}

fn print_ready(ready: &ReadyBroker) {
    let mut stdout = std::io::stdout();
    let amqp = ready.amqp.map(|address| format!(", amqp {address}"));
    let management = ready
        .management
        .map(|address| format!(", management {address}"));
    let registry = ready
        .registry
        .map(|address| format!(", registry {address}"));
    let printed = writeln!(
        stdout,
        "strand broker {} ready: grpc {}, kafka {}, http {}{}{}{}, data {}",
        ready.id,
        ready.grpc,
        ready.kafka,
        ready.http,
        amqp.unwrap_or_default(),
        management.unwrap_or_default(),
        registry.unwrap_or_default(),
        ready.data.display()
    );
    if let Err(error) = printed.and_then(|()| stdout.flush()) {
        // The parent may have closed the pipe; keep serving.
        tracing::warn!(%error, "the ready line cannot be printed");
    }
}

/// glibc keeps free heap of twice the largest mapped block that was freed (mallopt(3)). With less, the buffers of each
/// burst of batches go back to the kernel, and are faulted in again.
fn raise_heap_thresholds() {
    drop(std::hint::black_box(Vec::<u8>::with_capacity(4 << 20)));
}
