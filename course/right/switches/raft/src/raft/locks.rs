//! A mutex and a condition variable that come from parking_lot or from `std`, as the design says.

use super::design::DESIGN;
use std::ops::{Deref, DerefMut};
use std::time::Duration;

pub enum Mutex<T> {
    ParkingLot(parking_lot::Mutex<T>),
    Std(std::sync::Mutex<T>),
}

pub enum MutexGuard<'a, T> {
    ParkingLot(parking_lot::MutexGuard<'a, T>),
    Std(std::sync::MutexGuard<'a, T>),
}

impl<T> Mutex<T> {
    pub fn new(value: T) -> Mutex<T> {
        if DESIGN.uses_std_locks {
            Mutex::Std(std::sync::Mutex::new(value))
        } else {
            Mutex::ParkingLot(parking_lot::Mutex::new(value))
        }
    }

    pub fn lock(&self) -> MutexGuard<'_, T> {
        match self {
            Mutex::ParkingLot(mutex) => MutexGuard::ParkingLot(mutex.lock()),
            Mutex::Std(mutex) => MutexGuard::Std(mutex.lock().expect("no thread panics")),
        }
    }
}

impl<T> Deref for MutexGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        match self {
            MutexGuard::ParkingLot(guard) => guard,
            MutexGuard::Std(guard) => guard,
        }
    }
}

impl<T> DerefMut for MutexGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        match self {
            MutexGuard::ParkingLot(guard) => guard,
            MutexGuard::Std(guard) => guard,
        }
    }
}

/// Has a condition variable for each kind of [`Mutex`], of which only one is in use.
#[derive(Default)]
pub struct Condvar {
    parking_lot: parking_lot::Condvar,
    std: std::sync::Condvar,
}

impl Condvar {
    pub fn notify_all(&self) {
        if DESIGN.uses_std_locks {
            self.std.notify_all();
        } else {
            self.parking_lot.notify_all();
        }
    }

    pub fn wait_for<'a, T>(&self, guard: MutexGuard<'a, T>, time: Duration) -> MutexGuard<'a, T> {
        match guard {
            MutexGuard::ParkingLot(mut guard) => {
                self.parking_lot.wait_for(&mut guard, time);
                MutexGuard::ParkingLot(guard)
            }
            MutexGuard::Std(guard) => {
                let result = self.std.wait_timeout(guard, time);
                MutexGuard::Std(result.expect("no thread panics").0)
            }
        }
    }
}
