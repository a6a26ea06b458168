//! What a page answers.

use axum::body::{Body, Bytes};
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::http::{HeaderValue, StatusCode};
use axum::response::Response;
use maud::Markup;
use rpc::{Reason, v1};
use tonic::{Code, Status};

use crate::address::PageAddress;

pub(crate) type PageResult = Result<PageReply, PageError>;

pub(crate) enum PageReply {
    Page(ConsolePage),
    /// Redirects with 303, so that reloading repeats no action. The next page shows the notice once.
    Redirect {
        to: PageAddress,
        notice: Option<String>,
    },
    /// A download or an event stream.
    Raw(Response),
}

impl PageReply {
    pub(crate) fn redirect(to: PageAddress) -> Self {
        Self::Redirect { to, notice: None }
    }

    /// The file `NAME.bin`. The name must need no quoting.
    pub(crate) fn download(name: &str, content: Bytes) -> Self {
        let disposition = HeaderValue::try_from(format!("attachment; filename=\"{name}.bin\""));
        let disposition = disposition.unwrap_or(HeaderValue::from_static("attachment"));
        let mut response = Response::new(Body::from(content));
        let headers = response.headers_mut();
        headers.insert(
            CONTENT_TYPE,
            HeaderValue::from_static("application/octet-stream"),
        );
        headers.insert(CONTENT_DISPOSITION, disposition);
        Self::Raw(response)
    }

    /// The answer to a POST that has acted. `notice` says what happened, in one or two sentences.
    pub(crate) fn done(to: PageAddress, notice: impl Into<String>) -> Self {
        let notice = Some(notice.into());
        Self::Redirect { to, notice }
    }
}

/// The entries of the main navigation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConsoleArea {
    Overview,
    Topics,
    Groups,
    Queues,
    Brokers,
    Users,
    /// No entry is marked.
    Other,
}

/// A page without the layout around it.
pub(crate) struct ConsolePage {
    pub(crate) area: ConsoleArea,
    pub(crate) title: String,
    /// The children of `main`, with exactly one `h1`.
    pub(crate) content: Markup,
    pub(crate) status: StatusCode,
    /// When the statistics were sampled, if before the request.
    pub(crate) as_of: Option<i64>,
    /// Whether the script fetches the page every 5 s and swaps those children of `main` that have an id.
    pub(crate) refreshes: bool,
}

impl ConsolePage {
    pub(crate) fn new(area: ConsoleArea, title: impl Into<String>, content: Markup) -> Self {
        Self {
            area,
            title: title.into(),
            content,
            status: StatusCode::OK,
            as_of: None,
            refreshes: false,
        }
    }

    pub(crate) fn refreshing(mut self) -> Self {
        self.refreshes = true;
        self
    }

    /// Takes the age of the statistics from their coverage.
    pub(crate) fn sampled(mut self, coverage: Option<&v1::SampleCoverage>) -> Self {
        self.as_of = coverage.map(|coverage| coverage.as_of_ms);
        self
    }

    /// For a form that is shown again with this error, if any.
    pub(crate) fn refused(mut self, error: Option<&PageError>) -> Self {
        self.status = error.map_or(self.status, PageError::status);
        self
    }
}

impl From<ConsolePage> for PageReply {
    fn from(page: ConsolePage) -> Self {
        Self::Page(page)
    }
}

/// Why a page cannot be shown, or an action was not taken.
#[derive(Clone, Debug)]
pub(crate) struct PageError {
    pub(crate) code: Code,
    pub(crate) reason: Option<Reason>,
    /// As the API words it: lower case, with `code` in backticks.
    pub(crate) message: String,
}

impl PageError {
    pub(crate) fn new(code: Code, message: impl Into<String>) -> Self {
        Self {
            code,
            reason: None,
            message: message.into(),
        }
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(Code::InvalidArgument, message)
    }

    pub(crate) fn not_found(message: impl Into<String>) -> Self {
        Self::new(Code::NotFound, message)
    }

    /// The cluster has changed since the preview.
    pub(crate) fn outdated(message: impl Into<String>) -> Self {
        Self::new(Code::FailedPrecondition, message)
    }

    /// Whether the call has met a broker that is no longer, or not yet, the leader or coordinator. It is safe to repeat.
    pub(crate) fn is_handover(&self) -> bool {
        matches!(
            self.reason,
            Some(Reason::NotCoordinator | Reason::NotLeader)
        )
    }

    pub(crate) fn status(&self) -> StatusCode {
        match self.code {
            Code::InvalidArgument | Code::OutOfRange => StatusCode::BAD_REQUEST,
            Code::Unauthenticated => StatusCode::UNAUTHORIZED,
            Code::PermissionDenied => StatusCode::FORBIDDEN,
            Code::NotFound => StatusCode::NOT_FOUND,
            Code::AlreadyExists | Code::FailedPrecondition | Code::Aborted => StatusCode::CONFLICT,
            Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
            Code::Unavailable | Code::DeadlineExceeded => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        }
    }
}

impl From<v1::Error> for PageError {
    fn from(error: v1::Error) -> Self {
        Self {
            code: error.grpc_code(),
            reason: error.known_reason(),
            message: error.message,
        }
    }
}

impl From<Status> for PageError {
    fn from(status: Status) -> Self {
        v1::Error::from_status(&status).into()
    }
}
