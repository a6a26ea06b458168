//! An HTTP/1.1 client that sends only GET, for the console's pages and event streams, and the management API.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::SILENCE_MAX;

/// Requests a page on a new connection. Returns it with the time from connecting to its last byte.
pub(crate) async fn timed_page(server: SocketAddr, path: &str) -> Result<(String, Duration)> {
    let began = Instant::now();
    let page = WebConnection::open(server).await?.page(path).await?;
    Ok((page, began.elapsed()))
}

/// A keep-alive connection.
pub(crate) struct WebConnection {
    server: SocketAddr,
    stream: BufReader<TcpStream>,
    /// The unread bytes of the current body; `None` while a chunked one lasts.
    unread: Option<usize>,
}

impl WebConnection {
    pub(crate) async fn open(server: SocketAddr) -> Result<Self> {
        let stream = TcpStream::connect(server).await.context("connecting")?;
        stream.set_nodelay(true)?;
        Ok(Self {
            server,
            stream: BufReader::new(stream),
            unread: Some(0),
        })
    }

    /// Requests a whole page. Fails unless the status is 200.
    pub(crate) async fn page(&mut self, path: &str) -> Result<String> {
        self.get(path).await?;
        let body = self.rest().await;
        body.with_context(|| format!("reading {path}"))
    }

    /// Sends a request and reads the response's headers. Fails unless the status is 200.
    pub(crate) async fn get(&mut self, path: &str) -> Result<()> {
        // guest:guest
        let login = if path.starts_with("/api/") {
            "authorization: Basic Z3Vlc3Q6Z3Vlc3Q=\r\n"
        } else {
            ""
        };
        let request = format!(
            "GET {path} HTTP/1.1\r\nhost: {}\r\n{login}\r\n",
            self.server
        );
        let status = tokio::time::timeout(SILENCE_MAX, self.exchange(&request)).await;
        let status = status.with_context(|| format!("no response to {path} in {SILENCE_MAX:?}"))?;
        let status = status.with_context(|| format!("requesting {path}"))?;
        ensure!(
            status.starts_with("HTTP/1.1 200"),
            "{path}: {status}: {}",
            self.rest().await?
        );
        Ok(())
    }

    /// The next part of the body; `None` at its end.
    pub(crate) async fn chunk(&mut self) -> Result<Option<Vec<u8>>> {
        let bytes = match self.unread {
            Some(bytes) => bytes,
            None => usize::from_str_radix(&self.line().await?, 16).context("a chunk's size")?,
        };
        let mut chunk = vec![0; bytes];
        self.stream.read_exact(&mut chunk).await?;
        let is_chunked = self.unread.is_none();
        if is_chunked {
            self.line().await?;
        }
        if !is_chunked || bytes == 0 {
            self.unread = Some(0);
        }
        Ok((bytes > 0).then_some(chunk))
    }

    /// Whether the server has left this idle connection open.
    pub(crate) fn is_open(&self) -> bool {
        let read = self.stream.get_ref().try_read(&mut [0]);
        read.is_err_and(|error| error.kind() == std::io::ErrorKind::WouldBlock)
    }

    /// Returns the status line.
    async fn exchange(&mut self, request: &str) -> Result<String> {
        self.stream.write_all(request.as_bytes()).await?;
        let status = self.line().await?;
        self.unread = None;
        loop {
            let header = self.line().await?.to_ascii_lowercase();
            if header.is_empty() {
                return Ok(status);
            }
            if let Some(length) = header.strip_prefix("content-length:") {
                self.unread = Some(length.trim().parse()?);
            }
        }
    }

    async fn rest(&mut self) -> Result<String> {
        let mut body = Vec::new();
        while let Some(chunk) = tokio::time::timeout(SILENCE_MAX, self.chunk()).await?? {
            body.extend(chunk);
        }
        Ok(String::from_utf8(body)?)
    }

    async fn line(&mut self) -> Result<String> {
        let mut line = String::new();
        let bytes = self.stream.read_line(&mut line).await?;
        ensure!(bytes > 0, "the server closed the connection");
        Ok(line.trim_end().to_owned())
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;
    use crate::load::block_on;

    #[test]
    fn sized_chunked_and_refused_responses_follow_each_other_on_one_connection() {
        let responses = concat!(
            "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nok\n",
            "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n",
            "a\r\n0123456789\r\n2\r\n\r\n\r\n0\r\n\r\n",
            "HTTP/1.1 503 Service Unavailable\r\ncontent-length: 4\r\n\r\nbusy",
        );
        block_on(async {
            let listener = TcpListener::bind("127.0.0.1:0").await?;
            let mut client = WebConnection::open(listener.local_addr()?).await?;
            let (mut server, _) = listener.accept().await?;
            server.write_all(responses.as_bytes()).await?;
            assert_eq!(client.page("/a").await?, "ok\n");
            assert_eq!(client.page("/b").await?, "0123456789\r\n");
            let refusal = client.page("/c").await.unwrap_err().to_string();
            assert_eq!(refusal, "/c: HTTP/1.1 503 Service Unavailable: busy");
            assert!(client.is_open());
            server.shutdown().await?;
            client.stream.get_ref().readable().await?;
            assert!(!client.is_open());
            Ok(())
        })
        .unwrap();
    }
}
