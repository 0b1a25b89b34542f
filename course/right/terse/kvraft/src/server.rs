// lock order: kv then raft

use crate::common::*;
use crossbeam_channel::{Receiver, Sender, bounded};
use labgob::{LabDecoder, LabEncoder};
use labrpc::{ClientEnd, Service};
use parking_lot::Mutex;
use raft::{ApplyMsg, Persister, Raft};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

#[derive(Default)]
struct St {
    db: BTreeMap<String, String>,
    seen: BTreeMap<i64, i32>,
    wt: BTreeMap<i64, Sender<(i64, i32, String)>>, // idx -> (cid, sq, val)
    acc: i64,                                      // bytes applied since last snap
    dead: bool,
}

pub struct KVServer {
    rf: Arc<Raft>,
    ps: Arc<Persister>,
    max: i64,
    mu: Mutex<St>,
}

pub fn start_kv_server(
    servers: Vec<ClientEnd>,
    me: usize,
    persister: Arc<Persister>,
    maxraftstate: Option<usize>,
) -> Arc<KVServer> {
    let (tx, rx) = bounded(0);
    let kv = Arc::new(KVServer {
        rf: Raft::make(servers, me, persister.clone(), tx),
        ps: persister,
        max: maxraftstate.map_or(-1, |m| m as i64),
        mu: Mutex::new(St::default()),
    });
    let k = kv.clone();
    labrpc::go(format!("kv{me} app"), move || k.app_thr(rx));
    kv
}

impl St {
    fn dump(&self) -> Vec<u8> {
        let mut b = Vec::new();
        let mut e = LabEncoder::new(&mut b);
        e.encode(&self.db).unwrap();
        e.encode(&self.seen).unwrap();
        b
    }

    fn undump(&mut self, b: &[u8]) {
        let mut d = LabDecoder::new(b);
        self.db = d.decode_next().unwrap();
        self.seen = d.decode_next().unwrap();
        self.acc = 0;
    }

    fn exec(&mut self, q: &Req) -> String {
        if q.op == GET {
            return self.db.get(&q.k).cloned().unwrap_or_default();
        }
        if q.sq > *self.seen.get(&q.cid).unwrap_or(&0) {
            if q.op == PUT {
                self.db.insert(q.k.clone(), q.v.clone());
            } else {
                self.db.entry(q.k.clone()).or_default().push_str(&q.v);
            }
            self.seen.insert(q.cid, q.sq);
        }
        String::new()
    }
}

impl KVServer {
    pub fn raft(&self) -> Arc<Raft> {
        self.rf.clone()
    }

    pub fn kill(&self) {
        self.rf.kill();
        let mut s = self.mu.lock();
        s.dead = true;
        s.wt.clear();
    }

    fn app_thr(&self, rx: Receiver<ApplyMsg>) {
        for m in rx {
            let mut s = self.mu.lock();
            if !m.command_valid {
                s.undump(&m.snap);
                s.wt.retain(|i, _| *i > m.snap_n);
                continue;
            }
            let i = m.command_index as i64;
            let q: Req = labgob::decode(&m.command).unwrap();
            let v = s.exec(&q);
            if let Some(c) = s.wt.remove(&i) {
                let _ = c.try_send((q.cid, q.sq, v));
            }
            s.acc += m.command.len() as i64;
            let sz = self.ps.raft_state_size() as i64;
            if self.max >= 0 && sz >= self.max && s.acc * 8 >= sz {
                s.acc = 0;
                self.rf.trim(i, s.dump());
            }
        }
    }

    fn on_req(&self, a: &Req, r: &mut Rsp) {
        let mut s = self.mu.lock();
        let (i, t, ld) = self.rf.start(a);
        if !ld || s.dead {
            r.rc = E_LDR;
            return;
        }
        let (tx, rx) = bounded(1);
        s.wt.insert(i as i64, tx);
        drop(s);
        loop {
            match rx.recv_timeout(Duration::from_millis(50)) {
                Ok((cid, sq, v)) if cid == a.cid && sq == a.sq => {
                    r.rc = OK;
                    r.v = v;
                    return;
                }
                Err(e) if e.is_timeout() && self.rf.get_state().0 == t => {}
                _ => {
                    r.rc = E_LOST;
                    return;
                }
            }
        }
    }
}

impl labrpc::Receiver for KVServer {
    fn service(self: Arc<KVServer>) -> Service {
        Service::new("KVServer")
            .method("Get", &self, KVServer::on_req)
            .method("PutAppend", &self, KVServer::on_req)
    }
}
