//! What Linux says of the cgroups that this process is in. A container is a cgroup, and so is a service of systemd: each can have
//! limits of its own, which hold for all processes in it.

use std::path::{Path, PathBuf};
use std::time::Duration;

/// The text of a controller's file in each cgroup that this process is in, from the innermost on. Empty where there is none.
fn files(controller: &str, file: &str) -> Vec<String> {
    let own = std::fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    // A cgroup has the file only if the controller works in it.
    folders(&own, controller)
        .iter()
        .filter_map(|folder| std::fs::read_to_string(folder.join(file)).ok())
        .collect()
}

/// The folders of a controller's cgroups. `own` is the text of /proc/self/cgroup. Some folders do not exist: a container sees its own
/// cgroup at the top, and may be told the path that it has outside.
fn folders(own: &str, controller: &str) -> Vec<PathBuf> {
    let mut folders = Vec::new();
    for line in own.lines() {
        let mut fields = line.splitn(3, ':').skip(1);
        let (Some(controllers), Some(path)) = (fields.next(), fields.next()) else {
            continue;
        };
        // Version 2 names no controllers. Where both versions are in use, it has a folder beside those of version 1.
        let tops = match controllers {
            "" => vec![
                "/sys/fs/cgroup".to_string(),
                "/sys/fs/cgroup/unified".to_string(),
            ],
            _ if controllers.split(',').any(|one| one == controller) => {
                vec![format!("/sys/fs/cgroup/{controller}")]
            }
            _ => continue,
        };
        for top in tops {
            let inside =
                |folder: &Path| Path::new(&top).join(folder.strip_prefix("/").unwrap_or(folder));
            folders.extend(Path::new(path).ancestors().map(inside));
        }
    }
    folders
}

/// The limit on processes and threads of a cgroup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CgroupLimit {
    /// How many there may be.
    pub most: u64,
    /// How many there are.
    pub used: u64,
}

/// The limit of the cgroup that has the least room left for more processes and threads. None: no cgroup limits them.
pub fn cgroup_limit() -> Option<CgroupLimit> {
    // A cgroup has both files or neither.
    tightest(&files("pids", "pids.max"), &files("pids", "pids.current"))
}

/// `most` and `used` are the texts of the files of each cgroup.
fn tightest(most: &[String], used: &[String]) -> Option<CgroupLimit> {
    let limits = most.iter().zip(used).filter_map(|(most, used)| {
        // Without a limit, the word "max" stands there.
        Some(CgroupLimit {
            most: most.trim().parse().ok()?,
            used: used.trim().parse().ok()?,
        })
    });
    limits.min_by_key(|limit| limit.most.saturating_sub(limit.used))
}

/// How long a limit on processor time (`docker run --cpus`, `CPUQuota=` of systemd) has kept threads of this process's cgroups from
/// running, the times of all processors together. None: there is no such limit.
pub fn throttled_time() -> Option<Duration> {
    files("cpu", "cpu.stat")
        .iter()
        .filter_map(|text| throttled(text))
        .max()
}

/// The time in the text of a file cpu.stat.
fn throttled(text: &str) -> Option<Duration> {
    let number = |name: &str| {
        text.lines().find_map(|line| {
            line.strip_prefix(name)?
                .strip_prefix(' ')?
                .trim()
                .parse::<u64>()
                .ok()
        })
    };
    // Version 2 counts microseconds, version 1 nanoseconds.
    let time = number("throttled_usec").map(Duration::from_micros);
    time.or_else(|| number("throttled_time").map(Duration::from_nanos))
        .filter(|time| !time.is_zero())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cgroups_of_both_versions_are_found() {
        let found = |own, controller| -> Vec<String> {
            folders(own, controller)
                .iter()
                .map(|folder| folder.display().to_string())
                .collect()
        };
        assert_eq!(
            found("0::/user.slice/a.scope\n", "pids")[..3],
            [
                "/sys/fs/cgroup/user.slice/a.scope",
                "/sys/fs/cgroup/user.slice",
                "/sys/fs/cgroup/"
            ]
        );
        let old = "8:pids:/docker/1\n4:memory:/a:b\n3:cpu,cpuacct:/\n";
        assert_eq!(
            found(old, "pids"),
            [
                "/sys/fs/cgroup/pids/docker/1",
                "/sys/fs/cgroup/pids/docker",
                "/sys/fs/cgroup/pids/"
            ]
        );
        assert_eq!(found(old, "cpu"), ["/sys/fs/cgroup/cpu/"]);
        assert!(found("", "pids").is_empty());
    }

    #[test]
    fn throttled_time_is_read_in_both_versions() {
        let new = "usage_usec 900\nnr_periods 9\nnr_throttled 3\nthrottled_usec 2500000\n";
        let old = "nr_periods 9\nnr_throttled 3\nthrottled_time 2500000000\n";
        assert_eq!(
            [new, old].map(throttled),
            [Some(Duration::from_millis(2500)); 2]
        );
        assert_eq!(throttled("usage_usec 900\n"), None);
    }

    #[test]
    fn the_tightest_limit_counts() {
        let texts = |texts: &[&str]| {
            texts
                .iter()
                .map(|text| format!("{text}\n"))
                .collect::<Vec<_>>()
        };
        let limit = |most: &[&str], used: &[&str]| tightest(&texts(most), &texts(used));
        assert_eq!(limit(&["max", "max"], &["7", "9"]), None);
        assert_eq!(
            limit(&["max", "100"], &["7", "60"]),
            Some(CgroupLimit {
                most: 100,
                used: 60
            })
        );
        assert_eq!(
            limit(&["50", "100"], &["7", "99"]),
            Some(CgroupLimit {
                most: 100,
                used: 99
            })
        );
        assert_eq!(limit(&[], &[]), None);
    }
}
