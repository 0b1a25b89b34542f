//! The web server. Only who knows its address can use it, and only to run steps: a page that is open beside it, or another person on this
//! machine, cannot.

use crate::game::{Game, Run};
use anyhow::{Context, Result, ensure};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::time::{Duration, Instant};

/// The longest request, in bytes: there is room for the most steps that a run has.
const LONGEST: usize = 32 << 10;

/// How long a browser may take to send a request that it has begun.
const PATIENCE: Duration = Duration::from_secs(5);

/// How long a connection may be idle. Browsers open one early, for a click that may come, and close it after some 10 seconds.
const IDLE: Duration = Duration::from_secs(15);

/// Answers requests, each on a thread of its own, for ever.
pub fn serve(listener: &TcpListener, secret: &str, game: &Game) -> Result<()> {
    let port = listener.local_addr()?.port();
    std::thread::scope(|scope| {
        for stream in listener.incoming().flatten() {
            scope.spawn(move || {
                // An error means that the browser has gone.
                let _ = answer(stream, port, secret, game);
            });
        }
    });
    Ok(())
}

fn answer(mut stream: TcpStream, port: u16, secret: &str, game: &Game) -> Result<()> {
    stream.set_read_timeout(Some(IDLE))?;
    let mut first = [0];
    // Whatever is written to a connection that nobody has used, the browser takes for the answer to its next request.
    if !matches!(stream.peek(&mut first), Ok(1)) {
        return Ok(());
    }
    let (status, body) = match asked(&mut stream, port, secret) {
        Ok(_) if !game.is_built() => return build(stream, game),
        Ok(run) => match game.page(&run) {
            Ok(page) => ("200 OK", page),
            Err(why) => ("500 Internal Server Error", message(&format!("{why:#}"))),
        },
        Err(why) => ("400 Bad Request", message(&format!("{why:#}"))),
    };
    begin(
        &mut stream,
        status,
        &format!("Content-Length: {}\r\n", body.len()),
    )?;
    stream.write_all(body.as_bytes())?;
    Ok(())
}

fn begin(stream: &mut TcpStream, status: &str, length: &str) -> Result<()> {
    write!(
        stream,
        "HTTP/1.1 {status}\r\nContent-Type: text/html; charset=utf-8\r\n{length}Connection: close\r\n\
         Cache-Control: no-store\r\nReferrer-Policy: no-referrer\r\nX-Content-Type-Options: nosniff\r\n\
         Content-Security-Policy: default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; frame-ancestors 'none'\r\n\r\n"
    )?;
    Ok(())
}

/// Builds the code that has changed. The browser shows the beginning of the page meanwhile, and its end loads the address again.
fn build(mut stream: TcpStream, game: &Game) -> Result<()> {
    begin(&mut stream, "200 OK", "")?;
    write!(stream, "{}", include_str!("building.html"))?;
    stream.flush()?;
    match game.rebuild() {
        Ok(()) => write!(stream, "<script>location.reload()</script></html>")?,
        Err(why) => {
            let end = "<style>#building { display: none }</style><script>document.title = 'make play: an error'</script>";
            write!(stream, "{end}{}", message(&format!("{why:#}")))?;
        }
    }
    Ok(())
}

/// A page that says why there is no run.
fn message(text: &str) -> String {
    let text = text.replace('&', "&amp;").replace('<', "&lt;");
    format!(
        "<!DOCTYPE html><html lang=\"en\"><meta charset=\"utf-8\"><title>make play</title>\
         <style>:root {{ color-scheme: light dark }} pre {{ white-space: pre-wrap }}</style>\
         <pre>{text}</pre><p>Go back with the browser, or mend your code and load this page again.</html>"
    )
}

/// The run that a request asks for.
///
/// # Errors
/// When somebody else asks, or for something else.
fn run(request: &httparse::Request<'_, '_>, port: u16, secret: &str) -> Result<Run> {
    let header = |name: &str| {
        let header = request
            .headers
            .iter()
            .find(|header| header.name.eq_ignore_ascii_case(name))?;
        Some(std::str::from_utf8(header.value).unwrap_or_default())
    };
    let hosts = [format!("127.0.0.1:{port}"), format!("localhost:{port}")];
    let host = header("host").unwrap_or_default();
    ensure!(
        hosts.iter().any(|own| own == host),
        "this server is at 127.0.0.1:{port} only"
    );
    let is_own = header("origin").is_none_or(|origin| origin == format!("http://{host}"));
    // A link in another page may lead here, but no page may load a run into itself.
    let is_led_here = header("sec-fetch-site")
        .is_none_or(|from| ["none", "same-origin"].contains(&from))
        || header("sec-fetch-dest") == Some("document");
    ensure!(is_own && is_led_here, "another page has asked for this");
    let query = request
        .path
        .unwrap_or_default()
        .strip_prefix(&format!("/{secret}/"));
    let query = query.context("the address is not the one that `make play` has printed")?;
    let method = request.method.unwrap_or_default();
    ensure!(method == "GET", "{method}: runs are only looked at");
    let value = |name: &str| {
        let mut pairs = query
            .trim_start_matches('?')
            .split('&')
            .filter_map(|pair| pair.split_once('='));
        pairs
            .find(|(one, _)| *one == name)
            .map_or(String::new(), |(_, value)| decoded(value))
    };
    let seed = value("seed");
    Ok(Run {
        seed: seed.parse().with_context(|| {
            format!("the seed {seed:?} is not possible: it must be a whole number")
        })?,
        steps: value("steps").parse()?,
    })
}

/// Reads the head of a request, and nothing else, and finds the run that it asks for.
fn asked(stream: &mut TcpStream, port: u16, secret: &str) -> Result<Run> {
    let mut text = Vec::new();
    let end = Instant::now() + PATIENCE;
    loop {
        let left = end
            .checked_duration_since(Instant::now())
            .context("the request takes too long")?;
        stream.set_read_timeout(Some(left))?;
        let mut more = [0; 4096];
        let n = stream.read(&mut more)?;
        text.extend_from_slice(&more[..n]);
        let mut headers = [httparse::EMPTY_HEADER; 64];
        let mut request = httparse::Request::new(&mut headers);
        if request
            .parse(&text)
            .context("this is no request")?
            .is_complete()
        {
            return run(&request, port, secret);
        }
        ensure!(
            n > 0 && text.len() <= LONGEST,
            "the request is too long, or has no end"
        );
    }
}

/// A value of a query: `+` is a space, and `%7C` a character.
fn decoded(text: &str) -> String {
    let mut parts = text.split('%');
    let mut bytes = parts
        .next()
        .unwrap_or_default()
        .replace('+', " ")
        .into_bytes();
    for part in parts {
        let code = part
            .get(..2)
            .and_then(|code| u8::from_str_radix(code, 16).ok());
        bytes.push(code.unwrap_or(b'%'));
        let rest = if code.is_some() { &part[2..] } else { part };
        bytes.extend(rest.replace('+', " ").bytes());
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn while_code_is_built_the_page_says_so() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        std::thread::spawn(move || {
            serve(&listener, "secret", &Game::new("raft", "play", "play_2"))
        });
        let page = || {
            let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
            write!(
                stream,
                "GET /secret/?seed=7&steps= HTTP/1.1\r\nHost: localhost:{port}\r\n\r\n"
            )
            .unwrap();
            let mut page = String::new();
            stream.read_to_string(&mut page).unwrap();
            page
        };
        let first = page();
        assert!(
            first.contains("is being built") && first.contains("location.reload()"),
            "{first}"
        );
        assert!(page().contains("id=\"play\""), "then comes the run");
    }
}
