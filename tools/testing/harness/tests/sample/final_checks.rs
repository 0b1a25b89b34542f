//! Samples with a final check, which runs only with `LAB_GRADED`.

use super::LONG_WAIT;
use std::thread::sleep;

pub fn final_check_fails() {
    harness::set_final_check(|| Err("the final check found something".to_string()));
}

pub fn final_check_panics() {
    harness::set_final_check(|| {
        println!("the final check runs");
        harness::run_as_part_of_test(|| panic!("kill panics"));
        Err("the panic did not end the check".to_string())
    });
}

pub fn final_check_aborts() {
    harness::set_final_check(|| std::process::abort());
}

pub fn final_check_hangs() {
    harness::set_final_check(|| {
        println!("the final check hangs");
        sleep(LONG_WAIT);
        Err("the test waited too long".to_string())
    });
}
