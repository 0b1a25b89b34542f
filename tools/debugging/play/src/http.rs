//! A minimal web server that answers each authorized request with the page of a simulated run.

use crate::request::{Resource, parse_target, read_authorized_target};
use crate::session::{RejectedStep, Session};
use anyhow::{Error, Result};
use std::io::Write;
use std::net::{TcpListener, TcpStream};
use std::process::Stdio;
use std::time::Duration;

/// The time after which an unused connection is closed. Browsers open a connection in advance of
/// the next click, and close it after about 10 s.
const IDLE_CONNECTION_TIMEOUT: Duration = Duration::from_secs(15);

const HTML: &str = "text/html";
const PLAIN_TEXT: &str = "text/plain";

/// Serves requests forever, with one thread per connection.
pub fn serve(listener: &TcpListener, secret: &str, session: &Session) -> Result<()> {
    let port = listener.local_addr()?.port();
    std::thread::scope(|scope| {
        for stream in listener.incoming().flatten() {
            scope.spawn(move || {
                // An error means that the browser closed the connection.
                let _ = handle_connection(stream, port, secret, session);
            });
        }
    });
    Ok(())
}

fn handle_connection(
    mut stream: TcpStream,
    port: u16,
    secret: &str,
    session: &Session,
) -> Result<()> {
    stream.set_read_timeout(Some(IDLE_CONNECTION_TIMEOUT))?;
    // Close an unused connection silently. The browser would treat anything written to it as the
    // response to its next request.
    if !matches!(stream.peek(&mut [0]), Ok(1)) {
        return Ok(());
    }
    let target = read_authorized_target(&mut stream, port, secret);
    // An update is requested by the page's script, which shows any error in the page.
    let is_update = target
        .as_ref()
        .is_ok_and(|target| target.starts_with("update?"));
    let run = match target.and_then(|target| parse_target(&target)) {
        Ok(Resource::Page(_)) if !session.binary.is_up_to_date() => {
            return rebuild_and_reload(stream, session);
        }
        Ok(Resource::Page(run) | Resource::Update(run)) => run,
        Ok(Resource::BuildId) => {
            let id = session.binary.source_stamp();
            return send_response(stream, "200 OK", PLAIN_TEXT, &id);
        }
        Err(error) => return send_error(stream, "400 Bad Request", &error, is_update),
    };
    match session.render_page(&run) {
        Ok(page) => send_response(stream, "200 OK", HTML, &page),
        Err(error) if error.is::<RejectedStep>() => {
            send_error(stream, "400 Bad Request", &error, is_update)
        }
        Err(error) => send_error(stream, "500 Internal Server Error", &error, is_update),
    }
}

fn send_error(stream: TcpStream, status: &str, error: &Error, is_update: bool) -> Result<()> {
    if is_update {
        send_response(stream, status, PLAIN_TEXT, &format!("{error:#}"))
    } else {
        send_response(stream, status, HTML, &error_page(error))
    }
}

fn send_response(mut stream: TcpStream, status: &str, media_type: &str, body: &str) -> Result<()> {
    send_headers(&mut stream, status, media_type, Some(body.len()))?;
    stream.write_all(body.as_bytes())?;
    Ok(())
}

fn send_headers(
    stream: &mut TcpStream,
    status: &str,
    media_type: &str,
    body_bytes: Option<usize>,
) -> Result<()> {
    let content_length = match body_bytes {
        Some(bytes) => format!("Content-Length: {bytes}\r\n"),
        None => String::new(),
    };
    write!(
        stream,
        "HTTP/1.1 {status}\r\n\
         Content-Type: {media_type}; charset=utf-8\r\n\
         {content_length}\
         Connection: close\r\n\
         Cache-Control: no-store\r\n\
         Referrer-Policy: no-referrer\r\n\
         X-Content-Type-Options: nosniff\r\n\
         Content-Security-Policy: default-src 'none'; script-src 'unsafe-inline'; \
         style-src 'unsafe-inline'; connect-src 'self'; frame-ancestors 'none'\r\n\
         \r\n"
    )?;
    Ok(())
}

/// Rebuilds the student's code while the browser shows a progress page.
///
/// The page is sent in two parts. The second part follows the build, and either reloads the URL or
/// shows the compiler's errors.
fn rebuild_and_reload(mut stream: TcpStream, session: &Session) -> Result<()> {
    send_headers(&mut stream, "200 OK", HTML, None)?;
    write!(stream, "{}", include_str!("building.html"))?;
    stream.flush()?;
    let source_stamp = session.binary.source_stamp();
    match session.binary.build(Stdio::piped()) {
        Ok(_) => write!(stream, "<script>location.reload()</script></html>")?,
        Err(error) => write!(
            stream,
            "<style>#building {{ display: none }}</style>\
             <script>document.title = 'make play: error'; reloadAfterSave('{source_stamp}')\
             </script>{}",
            error_page(&error)
        )?,
    }
    Ok(())
}

fn error_page(error: &Error) -> String {
    let text = harness::escape_html(&format!("{error:#}"));
    format!(
        "<!DOCTYPE html><html lang=\"en\"><meta charset=\"utf-8\"><title>make play</title>\
         <style>:root {{ color-scheme: light dark }} pre {{ white-space: pre-wrap }}</style>\
         <pre>{text}</pre>\
         <p>When you have corrected this, reload the page.</html>"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::session::SessionMode;
    use std::io::Read;

    #[test]
    #[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
    fn progress_page_is_served_while_the_code_is_built() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let session = Session::new("raft", "play_2", SessionMode::IdleCluster).unwrap();
        std::thread::spawn(move || serve(&listener, "secret", &session));
        let fetch_page = || {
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
        let first = fetch_page();
        assert!(
            first.contains("is being built") && first.contains("location.reload()"),
            "{first}"
        );
        assert!(
            fetch_page().contains("id=\"play\""),
            "the reload should show the run"
        );
    }
}
