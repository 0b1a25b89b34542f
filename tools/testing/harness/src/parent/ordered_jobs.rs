//! Runs jobs side by side, and delivers their messages in the order of the jobs.

use anyhow::{Context, Result};
use crossbeam_channel::{Receiver, Sender, unbounded};
use parking_lot::Mutex;
use std::sync::Arc;

/// Calls `work` for each job, on up to `workers` threads. Returns a channel that yields each job's
/// own channel of messages, in order. A job's channel is closed when the job ends.
///
/// A job is taken from `jobs` only when a thread is free. The threads are not joined, so a later
/// job that hangs cannot delay the caller.
///
/// # Errors
/// Fails if a thread cannot be started.
pub fn start_jobs<Job, Message: Send + 'static>(
    jobs: impl Iterator<Item = Job> + Send + 'static,
    workers: usize,
    work: impl Fn(Job, &Sender<Message>) + Send + Sync + 'static,
) -> Result<Receiver<Receiver<Message>>> {
    let (channel_sender, channels) = unbounded();
    let queue = jobs.map_while(move |job| {
        let (sender, messages) = unbounded();
        channel_sender.send(messages).ok()?;
        Some((job, sender))
    });
    let queue = Arc::new(Mutex::new(queue));
    let work = Arc::new(work);
    for _ in 0..workers {
        let queue = Arc::clone(&queue);
        let work = Arc::clone(&work);
        let take_job = move || queue.lock().next();
        std::thread::Builder::new()
            .spawn(move || {
                while let Some((job, sender)) = take_job() {
                    work(job, &sender);
                }
            })
            .context("cannot start a thread. To run fewer tests at once, set LAB_JOBS")?;
    }
    Ok(channels)
}
