use crate::common::*;
use labrpc::ClientEnd;
use std::thread::sleep;
use std::time::Duration;

pub struct Clerk {
    srv: Vec<ClientEnd>,
    cid: i64,
    sq: i32,
    ld: usize,
}

pub fn make_clerk(servers: Vec<ClientEnd>) -> Clerk {
    Clerk {
        srv: servers,
        cid: rand::random(),
        sq: 0,
        ld: 0,
    }
}

impl Clerk {
    pub fn get(&mut self, key: &str) -> String {
        self.go(GET, key, "")
    }

    pub fn put(&mut self, key: &str, value: &str) {
        self.go(PUT, key, value);
    }

    pub fn append(&mut self, key: &str, value: &str) {
        self.go(APP, key, value);
    }

    fn go(&mut self, op: i32, k: &str, v: &str) -> String {
        let m = if op == GET {
            "KVServer.Get"
        } else {
            "KVServer.PutAppend"
        };
        let mut n = 0;
        self.sq += 1;
        loop {
            let a = Req {
                op,
                k: k.to_string(),
                v: v.to_string(),
                cid: self.cid,
                sq: self.sq,
            };
            let c = self.srv[self.ld].go::<Req, Rsp>(m, &a);
            if let Ok(Some(r)) = c.recv_timeout(Duration::from_millis(1000)) {
                if r.rc == OK {
                    return r.v;
                }
            }
            self.ld = (self.ld + 1) % self.srv.len();
            n += 1;
            if n % self.srv.len() == 0 {
                sleep(Duration::from_millis(20));
            }
        }
    }
}
