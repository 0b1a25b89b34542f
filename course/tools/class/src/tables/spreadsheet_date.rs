//! Reads a date after a spreadsheet has saved it in the format of its locale.

use jiff::civil::{Date, Time};
use jiff::fmt::strtime;

const WEEKDAY_PREFIXES: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

/// The orders in which locales write dates: month first, day first and year first. Each entry gives
/// the positions of the year, the month and the day.
const DATE_FIELD_ORDERS: [[usize; 3]; 3] = [[2, 0, 1], [2, 1, 0], [0, 1, 2]];

/// Returns every time that `text` could mean, formatted for `--due`. For example, `12/3/2026 5:00
/// PM` is in December in some locales, and in March in others.
pub fn list_interpretations(text: &str) -> Vec<String> {
    let text = text.to_lowercase();
    let words: Vec<&str> = text.split_whitespace().collect();
    let clock_start = words.iter().position(|word| word.contains(':'));
    let (date, clock) = words.split_at(clock_start.unwrap_or(words.len()));
    let clock = match parse_time_of_day(&clock.concat()) {
        _ if clock.is_empty() => vec![String::new()],
        // A spreadsheet shows a date without a time as midnight, which is the start of that day.
        Some(time) if time == Time::midnight() => vec![" 00:00".to_string(), String::new()],
        Some(time) if time.second() == 0 => vec![time.strftime(" %H:%M").to_string()],
        Some(time) => vec![time.strftime(" %H:%M:%S").to_string()],
        None => Vec::new(),
    };
    let mut interpretations = Vec::new();
    for date in list_possible_dates(&date.join(" ")) {
        interpretations.extend(clock.iter().map(|clock| format!("{date}{clock}")));
    }
    interpretations
}

fn parse_time_of_day(text: &str) -> Option<Time> {
    let formats = ["%I:%M:%S%p", "%I:%M%p", "%H:%M:%S", "%H:%M"];
    let parse = |format| strtime::parse(format, text).ok()?.to_time().ok();
    formats.into_iter().find_map(parse)
}

fn list_possible_dates(text: &str) -> Vec<Date> {
    let is_weekday = |word: &str| WEEKDAY_PREFIXES.iter().any(|day| word.starts_with(day));
    let mut fields: Vec<&str> = text.split(['/', '-', '.', ',', ' ']).collect();
    fields.retain(|field| !field.is_empty() && !is_weekday(field));
    if fields.len() != 3 {
        return Vec::new();
    }
    let read = |[year, month, day]: [&str; 3]| {
        let year = match year.len() {
            2 => 2000 + year.parse::<i16>().ok()?,
            4 => year.parse().ok()?,
            _ => return None,
        };
        let by_name = || strtime::parse("%b", month.get(..3)?).ok()?.month();
        let month = month.parse().ok().or_else(by_name)?;
        Date::new(year, month, day.parse().ok()?).ok()
    };
    let orders = DATE_FIELD_ORDERS.map(|order| order.map(|index| fields[index]));
    let mut dates: Vec<Date> = orders.into_iter().filter_map(read).collect();
    dates.sort();
    dates.dedup();
    dates
}
