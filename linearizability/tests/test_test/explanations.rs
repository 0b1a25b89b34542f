//! Tests of which operation an explanation blames.

use std::collections::HashSet;

use super::*;

/// Asserts that `history` has one violation, and that only the operation at `wrong` is blamed.
#[track_caller]
pub fn assert_blames(history: &[KvOperation], wrong: usize) {
    let explanation = explain_operations(&KvModel, history, GENEROUS_TIMEOUT);
    assert_eq!(explanation.result, CheckResult::Illegal);
    assert_eq!(explanation.violations.len(), 1);
    assert_eq!(explanation.violations[0].refused, [wrong]);
}

/// Returns twelve overlapping appends, which end at time 100.
fn overlapping_appends() -> Vec<KvOperation> {
    let letters = 'a'..='l';
    Vec::from_iter(letters.map(|letter| append("x", &letter.to_string(), 0, 100)))
}

#[test]
fn a_correct_get_after_overlapping_appends_is_not_blamed() {
    let mut history = overlapping_appends();
    history.push(get("x", "lkjihgfedcba", 110, 120));
    history.push(get("x", "stale", 130, 140));
    assert_blames(&history, 13);
}

#[test]
fn a_correct_get_that_overlaps_the_wrong_one_is_not_blamed() {
    // The longest valid order has the two slow gets, and leaves out the correct get of "a".
    let history = [
        append("x", "a", 0, 100),
        append("x", "b", 0, 100),
        get("x", "a", 0, 10),
        get("x", "b", 0, 100),
        get("x", "b", 0, 100),
        get("x", "wrong", 20, 30),
        put("x", "b", 40, 50),
    ];
    assert_blames(&history, 5);
}

#[test]
fn the_wrong_get_that_returns_first_is_blamed() {
    let history = [
        put("x", "a", 0, 1),
        get("x", "slow", 2, 9),
        get("x", "fast", 3, 4),
    ];
    assert_blames(&history, 2);
}

#[test]
fn an_unfinished_search_blames_no_operation() {
    // The slow get shows at once that "x" is wrong. Whether the fast get is wrong too depends on
    // all 12! orders of the appends, because the put could make its result possible.
    let mut history = overlapping_appends();
    history.push(put("x", "z", 110, 120));
    history.push(get("x", "never put", 130, 200));
    history.push(get("x", "z?", 140, 150));
    history.push(get("y", "never put", 300, 310));
    let explanation = explain_operations(&KvModel, &history, Duration::from_millis(500));
    assert_eq!(explanation.result, CheckResult::Illegal);
    let [finished, unfinished] = &explanation.violations[..] else {
        panic!("{explanation:?}");
    };
    assert_eq!(finished.refused, [15]);
    assert_eq!(unfinished.operations.len(), 15);
    assert_eq!(unfinished.order, []);
    assert_eq!(unfinished.refused, []);
}

#[test]
fn the_only_corrupted_get_is_blamed() {
    for seed in 0..200 {
        let mut history = random_kv_history(seed, 15, 300, 3);
        let gets = (0..history.len()).filter(|&index| history[index].input.op == KvOp::Get);
        let rng = &mut StdRng::seed_from_u64(seed);
        let wrong = *Vec::from_iter(gets).choose(rng).unwrap();
        history[wrong].output.value.push('?');
        let explanation = explain_operations(&KvModel, &history, GENEROUS_TIMEOUT);
        assert_eq!(explanation.violations[0].refused, [wrong], "seed {seed}");
    }
}

#[test]
fn states_are_equal_if_their_values_are() {
    let extend = |state: &_, suffix: &str| {
        let Operation { input, output, .. } = append("x", suffix, 0, 0);
        KvModel.step(state, &input, &output).unwrap()
    };
    // These are all the ways to append up to three suffixes. Many of them share earlier states.
    let mut states = vec![(String::new(), KvModel.init())];
    for _ in 0..3 {
        for (value, state) in states.clone() {
            for suffix in ["", "a", "b", "ab"] {
                states.push((value.clone() + suffix, extend(&state, suffix)));
            }
        }
    }
    for (value, state) in &states {
        assert_eq!(format!("{state:?}"), format!("{value:?}"));
        for (other_value, other_state) in &states {
            assert_eq!(state == other_state, value == other_value, "{value:?}");
        }
    }
    let (values, states): (HashSet<_>, HashSet<_>) = states.into_iter().unzip();
    assert_eq!(states.len(), values.len());
}
