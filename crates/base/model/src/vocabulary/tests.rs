use super::*;

#[test]
fn sizes_count_in_powers_of_1024_however_the_unit_is_written() {
    for text in ["16MB", "16 MB", "16M", "16m", "16Mi", "16 mib", " 16MiB\r"] {
        assert_eq!(size(text), Ok(16 << 20), "{text}");
    }
    assert_eq!(size("1.5GB"), Ok(3 << 29));
    assert_eq!(size("1_000 bytes"), Ok(1000));
    assert_eq!(size("2TB"), Ok(2 << 40));
    for text in ["", "MB", "-1", "1x", "1.000", "1 MB 2", "1e6"] {
        assert_eq!(size(text), Err(WordError::Malformed(A_SIZE)), "{text}");
    }
    assert_eq!(size("99999999999999GiB"), Err(WordError::TooLarge));
    assert_eq!(size(&"9".repeat(50)), Err(WordError::TooLarge));
}

#[test]
fn durations_have_short_and_long_units_and_add_up() {
    for (text, seconds) in [
        ("7 days", 604_800),
        ("1w", 604_800),
        ("7D", 604_800),
        ("90min", 5_400),
        ("1.5h", 5_400),
        ("1h30m", 5_400),
        ("1 Hour 30 minutes", 5_400),
        ("2000ms", 2),
        (".5m", 30),
        ("0", 0),
    ] {
        let expected = Ok(Duration::from_secs(seconds));
        assert_eq!(duration(text, None), expected, "{text}");
    }
    let second = Duration::from_secs(1);
    assert_eq!(duration("7", Some(second)), Ok(7 * second));
    for text in ["", "s", "-1s", "1e9", "1 2", "1:30", "5 parsecs"] {
        let expected = Err(WordError::Malformed(A_DURATION));
        assert_eq!(duration(text, Some(second)), expected, "{text}");
    }
    let too_long = duration("99999999999999999999999h", None);
    assert_eq!(too_long, Err(WordError::TooLarge));
}

#[test]
fn what_has_two_meanings_is_refused_with_both() {
    let second = Some(Duration::from_secs(1));
    for (refusal, words) in [
        (duration("1M", None).unwrap_err(), "minutes or months"),
        (duration("1 year", None).unwrap_err(), "differ in length"),
        (duration("5", None).unwrap_err(), "lacks its unit"),
        (duration("1h30", second).unwrap_err(), "lacks its unit"),
        (size("1,5GB").unwrap_err(), "decimals in some countries"),
        (count("1.000.000").unwrap_err(), "thousands in others"),
        (size("100Mbit").unwrap_err(), "not bits"),
    ] {
        assert!(refusal.to_string().contains(words), "{refusal}");
    }
}

#[test]
fn case_does_not_count_in_switches_and_choices() {
    assert_eq!(["True", "YES", "on", "1"].map(yes_or_no), [Some(true); 4]);
    assert_eq!(["FALSE", "no", "Off", "0"].map(yes_or_no), [Some(false); 4]);
    assert_eq!(["", "ture", "2"].map(yes_or_no), [None; 3]);
    assert!(names_choice("PAGE_CACHE", "page-cache") && names_choice("JSON", "json"));
    assert!(!names_choice("1", "-1") && !names_choice("page", "page-cache"));
}
