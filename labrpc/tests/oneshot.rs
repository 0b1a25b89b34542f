//! Tests of the private channel that carries tasks and replies.

#[path = "../src/runtime/oneshot.rs"]
mod oneshot;

use oneshot::Oneshot;
use std::time::Duration;

#[test]
fn values_arrive_once_and_in_order() {
    let requests = Oneshot::new();
    let replies = Oneshot::new();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for _ in 0..10_000 {
                replies.send(requests.recv() + 1);
            }
        });
        for n in 0..10_000 {
            // Occasionally give the other thread time to park.
            if n % 1000 == 0 {
                std::thread::sleep(Duration::from_millis(1));
            }
            requests.send(n);
            assert_eq!(replies.recv(), n + 1);
        }
    });
}
