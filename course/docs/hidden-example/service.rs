//! A hidden test for Lab 3. `make_config` is the one in kvraft/tests/config.rs.

use crate::config::make_config;

pub fn test_empty_value_3a() {
    let cfg = make_config(3, false, None);
    let mut client = cfg.make_client(&cfg.all());
    cfg.begin("Test: an empty value replaces a longer one (3A)");

    client.put("k", "old");
    client.put("k", "");
    client.append("k", "new");
    client.check("k", "new");

    cfg.end();
}
