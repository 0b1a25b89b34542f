//! Keeps a test's output until its turn comes. Making the test wait would change its timing.

use crossbeam_channel::{Receiver, bounded};
use parking_lot::Mutex;
use std::io::{Write, stdout};
use std::thread;

/// The limits on the output that is kept. A piece is usually one line.
const MAX_PIECES: usize = 10_000;
const MAX_PIECE_BYTES: usize = 512;

/// Gives `work` a function that queues output and never blocks. If the queue is full, it drops the
/// oldest output. Returns once the rest has been printed.
pub fn with_queued_output<T>(work: impl FnOnce(&mut dyn FnMut(&str)) -> T) -> T {
    let (sender, pieces) = bounded(MAX_PIECES);
    thread::scope(|scope| {
        scope.spawn(|| print_in_turn(&pieces));
        let pieces = &pieces;
        let mut number = 0;
        work(&mut move |text| {
            for piece in text.as_bytes().chunks(MAX_PIECE_BYTES) {
                if pieces.is_full() {
                    let _ = pieces.try_recv();
                }
                let _ = sender.send((number, piece.to_vec()));
                number += 1;
            }
        })
    })
}

/// Prints the numbered pieces of one test's output. With `--test-threads`, it waits for the lock.
/// With main.rs, it waits until that program reads the pipe.
fn print_in_turn(pieces: &Receiver<(u64, Vec<u8>)>) {
    static TURN: Mutex<()> = Mutex::new(());
    let _turn = TURN.lock();
    let mut expected_number = 0;
    for (number, piece) in pieces {
        if number != expected_number {
            let note = "note: output is left out here. To see it, run this test alone.";
            let _ = writeln!(stdout(), "\n{note}");
        }
        let _ = stdout().write_all(&piece);
        expected_number = number + 1;
    }
}
