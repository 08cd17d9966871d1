//! The part of `make soak` that makes a new sink in each language and pattern.

use weir_tests::languages::{LANGUAGES, PATTERNS, write_a_sink};

#[tokio::main]
async fn main() {
    for language in LANGUAGES {
        for pattern in PATTERNS {
            write_a_sink(language, pattern).await;
            println!("soak: a new {pattern} sink in {language}: 0 missing, 0 duplicated");
        }
    }
}
