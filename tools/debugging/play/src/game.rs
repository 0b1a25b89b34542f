//! What is played: a test program of the lab, which is built again when a student has changed the code, and its runs.

use anyhow::{Context, Result, bail, ensure};
use cluster::Steps;
use harness::{LeftThreads, SimulatedRun, TestRun, Trust};
use hunt::{Scenario, Trial};
use lab::Part;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::time::{Duration, SystemTime};

/// How long a run may take in real time. The simulator ends one that hangs after 10 s.
const LIMIT: Duration = Duration::from_secs(60);

/// What makes a run what it is: the page's address holds it.
#[derive(Clone, Debug, PartialEq)]
pub struct Run {
    pub seed: u64,
    pub steps: Steps,
}

impl Run {
    /// The run as a query of an address. Steps have no character in them that needs more than this.
    pub fn query(&self) -> String {
        let steps = self
            .steps
            .to_string()
            .replace("; ", ";")
            .replace(' ', "+")
            .replace('|', "%7C");
        format!("?seed={}&steps={steps}", self.seed)
    }
}

/// A test of a test program.
pub struct Game {
    package: &'static str,
    binary: &'static str,
    test: String,
    /// What `make hunt` is told to make this run, but for the steps: "LAB=3B", and the scenario. None: it is no hunted run.
    hunted: Option<(String, Scenario)>,
    /// The program, and when its source was changed last. Locked while it is built.
    built: Mutex<Option<(PathBuf, SystemTime)>>,
}

impl Game {
    pub fn new(package: &'static str, binary: &'static str, test: &str) -> Game {
        Game {
            package,
            binary,
            test: test.to_string(),
            hunted: None,
            built: Mutex::default(),
        }
    }

    /// A run of `make hunt`.
    pub fn of_hunt(package: &'static str, lab: String, scenario: Scenario) -> Game {
        Game {
            hunted: Some((lab, scenario)),
            ..Game::new(package, "hunt", &format!("hunt_{package}"))
        }
    }

    /// A test of the lab, by the name of its function.
    pub fn of_test(test: &str) -> Result<Game> {
        let is_in = |part: Part| {
            part.tests()
                .iter()
                .chain(part.extra_tests())
                .any(|one| one.function == test)
        };
        match [Part::Lab2, Part::Lab3]
            .into_iter()
            .find(|part| is_in(*part))
        {
            Some(part) => Ok(Game::new(part.lab().package(), "test_test", test)),
            None => bail!(
                "TEST={test}: no test has this whole name; `cargo test -p raft -- --list` and `-p kvraft` list them"
            ),
        }
    }

    /// The package that the program belongs to.
    fn owner(&self) -> String {
        if self.binary == "play" {
            format!("hunt-{}", self.package)
        } else {
            self.package.to_string()
        }
    }

    /// Builds the program, if that is needed, and prints what the compiler says.
    pub fn build(&self) -> Result<()> {
        self.program(&mut self.lock(), Stdio::inherit()).map(drop)
    }

    /// The same, but what the compiler says is in the error.
    pub fn rebuild(&self) -> Result<()> {
        self.program(&mut self.lock(), Stdio::piped()).map(drop)
    }

    /// Whether the program is that of the present code.
    pub fn is_built(&self) -> bool {
        // Locked: it is being built.
        self.built
            .try_lock()
            .is_ok_and(|built| built.as_ref().is_some_and(|(_, then)| *then == changed()))
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Option<(PathBuf, SystemTime)>> {
        self.built.lock().unwrap_or_else(|poisoned| {
            self.built.clear_poison();
            poisoned.into_inner()
        })
    }

    fn program(&self, built: &mut Option<(PathBuf, SystemTime)>, errors: Stdio) -> Result<PathBuf> {
        let changed = changed();
        if let Some((program, _)) = built.as_ref().filter(|(_, then)| *then == changed) {
            return Ok(program.clone());
        }
        if self.hunted.is_some() {
            let mut build = Command::new(workspace().join("tools/hunt/build"));
            let output = build
                .arg(self.package)
                .stdin(Stdio::null())
                .stderr(errors)
                .output()?;
            let program = PathBuf::from(String::from_utf8_lossy(&output.stdout).trim());
            ensure!(
                output.status.success(),
                "{}",
                String::from_utf8_lossy(&output.stderr).trim_end()
            );
            *built = Some((program.clone(), changed));
            return Ok(program);
        }
        let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or("cargo".into()));
        cargo.args([
            "test",
            "--quiet",
            "--package",
            &self.owner(),
            "--test",
            self.binary,
            "--no-run",
        ]);
        cargo
            .arg("--message-format=json-render-diagnostics")
            .current_dir(workspace())
            .stderr(errors);
        let output = cargo
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()
            .and_then(|cargo| cargo.wait_with_output());
        let output = output.context("cannot start cargo")?;
        let messages = output
            .stdout
            .split(|byte| *byte == b'\n')
            .filter_map(|line| serde_json::from_slice::<Value>(line).ok());
        let program = messages
            .filter(|message| message["target"]["name"] == self.binary)
            .find_map(|message| message["executable"].as_str().map(PathBuf::from));
        match program.filter(|_| output.status.success()) {
            Some(program) => {
                *built = Some((program.clone(), changed));
                Ok(program)
            }
            None => {
                bail!(
                    "your code does not compile\n{}",
                    String::from_utf8_lossy(&output.stderr).trim_end()
                )
            }
        }
    }

    /// Makes a run, and returns its page with the controls. An error says why there is no page.
    pub fn page(&self, run: &Run) -> Result<String> {
        let program = self.program(&mut self.lock(), Stdio::piped())?;
        let folder = tempfile::tempdir()?;
        let (Run { seed, steps }, is_free) = (run, self.binary == "play");
        let simulation = match &self.hunted {
            Some((lab, scenario)) => {
                let scenario = Scenario {
                    steps: steps.clone(),
                    ..scenario.clone()
                };
                Trial {
                    seed: *seed,
                    scenario,
                }
                .simulated(lab)
            }
            None => SimulatedRun {
                seed: *seed,
                strategy: harness::strategy()?,
                steps: steps.clone(),
                ..SimulatedRun::default()
            },
        };
        let folder_of_page = Some(folder.path().to_path_buf());
        let simulation = SimulatedRun {
            is_shown: true,
            folder: folder_of_page,
            ..simulation
        };
        // As if cargo had started it: the page has the command.
        let mut launch = Command::new(program);
        launch.env("CARGO_PKG_NAME", self.owner());
        let run_of_test = TestRun {
            launch: launch.into(),
            test: &self.test,
            limit: LIMIT,
            trust: Trust::OneOfMany,
            workspace: None,
            simulation: Some(simulation),
            left_threads: LeftThreads::Ignore,
        };
        let mut output = Vec::new();
        let result = harness::run_test(run_of_test, &mut |text| output.extend_from_slice(text));
        let page = std::fs::read_dir(folder.path())?
            .flatten()
            .find(|file| file.path().extension().is_some_and(|end| end == "html"));
        let Some(page) = page else {
            let why = result
                .err()
                .map_or("its page could not be written".to_string(), |why| {
                    why.to_string()
                });
            bail!(
                "the run has no page: {why}\n{}",
                String::from_utf8_lossy(&output)
            );
        };
        let data = json!({
            "seed": seed,
            "steps": steps.list().iter().map(ToString::to_string).collect::<Vec<String>>(),
            "test": (!is_free).then_some(&self.test),
            // How a command is given: "start" to a Raft server, "operate" by a client, null in a run of the hunt, whose clients are its own.
            "commands": match (&self.hunted, self.package) {
                (Some(_), _) => None,
                (None, "raft") => Some("start"),
                (None, _) => Some("operate"),
            },
        });
        let controls = format!(
            "<style>{}</style>\n<script type=\"application/json\" id=\"play\">{data}</script>\n<script>{}</script>\n</html>",
            include_str!("page.css"),
            include_str!("page.js"),
        );
        // The page's own data may hold "</html>" as a text, but with another character for "<".
        Ok(std::fs::read_to_string(page.path())?.replace("</html>", &controls))
    }
}

fn workspace() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .ancestors()
        .nth(2)
        .unwrap_or(Path::new("/"))
}

/// When a student's file was changed last.
fn changed() -> SystemTime {
    newest(&workspace().join("raft/src")).max(newest(&workspace().join("kvraft/src")))
}

/// When something in a folder was changed last.
fn newest(folder: &Path) -> SystemTime {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let times = entries.map(|entry| match entry.metadata() {
        Ok(about) if about.is_dir() => newest(&entry.path()),
        about => about
            .and_then(|about| about.modified())
            .unwrap_or(SystemTime::UNIX_EPOCH),
    });
    times.max().unwrap_or(SystemTime::UNIX_EPOCH)
}
