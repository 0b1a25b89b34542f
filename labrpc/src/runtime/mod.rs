//! What Go's runtime provides. A thread pool stands in for goroutines, and also runs the RPC
//! handlers. Each network has a timer thread, which stands in for sleeping goroutines.

pub(crate) mod limits;
pub(crate) mod oneshot;
pub(crate) mod pool;
pub(crate) mod task_name;
pub(crate) mod timer;
