//! Reads, authorizes and parses a request from the browser.
//!
//! A request runs the student's code, so it must come from the person who started `make play`. The
//! URL contains a secret token, which other users of the machine do not know. The headers are
//! checked as well, so that other web pages in the same browser cannot make requests.

use crate::session::RunParameters;
use anyhow::{Context, Result, bail, ensure};
use httparse::Request;
use std::io::Read;
use std::net::TcpStream;
use std::time::{Duration, Instant};

/// The maximum size of a request. This is enough for a run with the maximum number of steps.
const MAX_REQUEST_BYTES: usize = 64 << 10;

/// The time that a browser may take to finish a request that it has begun to send.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

const WRONG_URL: &str = "wrong URL. Use the one that `make play` printed.";

/// Something that the browser asks for.
pub enum Resource {
    /// The page that shows a run.
    Page(RunParameters),
    /// The same page, for a script that takes the run's data from it. Errors are plain text.
    Update(RunParameters),
    /// A stamp of the source files, by which a page notices that the student has saved one.
    BuildId,
}

/// Reads a request up to the end of its headers, and returns the part of its URL after the secret
/// token.
///
/// # Errors
/// Fails if the request is malformed, too long or not authorized, or if it arrives too slowly.
pub fn read_authorized_target(stream: &mut TcpStream, port: u16, secret: &str) -> Result<String> {
    let mut received = Vec::new();
    let deadline = Instant::now() + REQUEST_TIMEOUT;
    loop {
        let time_left = deadline
            .checked_duration_since(Instant::now())
            .context("the request timed out")?;
        stream.set_read_timeout(Some(time_left))?;
        let mut buffer = [0; 4096];
        let bytes_read = stream.read(&mut buffer)?;
        received.extend_from_slice(&buffer[..bytes_read]);

        let mut headers = [httparse::EMPTY_HEADER; 64];
        let mut request = Request::new(&mut headers);
        let status = request.parse(&received).context("invalid HTTP request")?;
        if status.is_complete() {
            check_request_origin(&request, port)?;
            return strip_secret(&request, secret);
        }
        ensure!(
            bytes_read > 0 && received.len() <= MAX_REQUEST_BYTES,
            "the request is too long or incomplete"
        );
    }
}

/// Rejects a request that was addressed to another host name or made by another web page.
fn check_request_origin(request: &Request<'_, '_>, port: u16) -> Result<()> {
    let host = header_value(request, "host").unwrap_or_default();
    ensure!(
        host == format!("127.0.0.1:{port}") || host == format!("localhost:{port}"),
        "this server is at 127.0.0.1:{port} only"
    );
    let is_same_origin =
        header_value(request, "origin").is_none_or(|origin| origin == format!("http://{host}"));
    // Another page may link to a run, but it may not embed or fetch one.
    let is_from_other_site = header_value(request, "sec-fetch-site")
        .is_some_and(|site| site != "none" && site != "same-origin");
    let is_navigation = header_value(request, "sec-fetch-dest") == Some("document");
    ensure!(
        is_same_origin && (!is_from_other_site || is_navigation),
        "requests from other web pages are not allowed"
    );
    Ok(())
}

/// Returns the value of a header. A value that is not UTF-8 becomes an empty string.
fn header_value<'a>(request: &Request<'_, 'a>, name: &str) -> Option<&'a str> {
    let header = request
        .headers
        .iter()
        .find(|header| header.name.eq_ignore_ascii_case(name))?;
    Some(std::str::from_utf8(header.value).unwrap_or_default())
}

/// Checks the secret token and the method, and returns the rest of the URL.
fn strip_secret(request: &Request<'_, '_>, secret: &str) -> Result<String> {
    let target = request
        .path
        .unwrap_or_default()
        .strip_prefix(&format!("/{secret}/"))
        .context(WRONG_URL)?;
    let method = request.method.unwrap_or_default();
    ensure!(method == "GET", "{method} is not supported, only GET");
    Ok(target.to_string())
}

/// Returns what a request asks for, given the part of its URL after the secret token.
pub fn parse_target(target: &str) -> Result<Resource> {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    Ok(match path {
        "" => Resource::Page(parse_run(query)?),
        "update" => Resource::Update(parse_run(query)?),
        "build" => Resource::BuildId,
        _ => bail!(WRONG_URL),
    })
}

fn parse_run(query: &str) -> Result<RunParameters> {
    let seed = query_value(query, "seed");
    Ok(RunParameters {
        seed: seed
            .parse()
            .with_context(|| format!("invalid seed {seed:?}: expected a non-negative integer"))?,
        steps: query_value(query, "steps").parse()?,
        page_steps: query_value(query, "page-steps").parse()?,
    })
}

/// Returns the decoded value of a query parameter, or an empty string if it is missing.
fn query_value(query: &str, name: &str) -> String {
    query
        .split('&')
        .filter_map(|pair| pair.split_once('='))
        .find(|(key, _)| *key == name)
        .map_or(String::new(), |(_, value)| url_decode(value))
}

/// Decodes `+` as a space, and an escape such as `%7C` as a byte. An invalid escape is left as is.
fn url_decode(text: &str) -> String {
    let mut parts = text.split('%');
    let first_part = parts.next().unwrap_or_default();
    let mut bytes = first_part.replace('+', " ").into_bytes();
    for part in parts {
        let escaped_byte = part
            .get(..2)
            .and_then(|digits| u8::from_str_radix(digits, 16).ok());
        let (byte, rest) = match escaped_byte {
            Some(byte) => (byte, &part[2..]),
            None => (b'%', part),
        };
        bytes.push(byte);
        bytes.extend(rest.replace('+', " ").bytes());
    }
    String::from_utf8_lossy(&bytes).into_owned()
}
