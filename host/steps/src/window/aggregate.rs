//! The functions in `rows`.

use std::fmt;
use std::str::FromStr;

use weir_formats::Field;

/// One result in a row: `count`, or a function with a field, such as `sum quantity`.
///
/// * `count` alone counts records. With a field, a function skips a value that is missing, null or
///   empty text, such as an empty CSV field. If no value is left, the counts are 0 and the others
///   are null.
/// * `count_distinct` compares values as `by` does.
/// * `sum`, `min`, `max` and `avg` take numbers, also in text and with an exponent: `1.5`,
///   `" 1.50"`, `15e-1`. Any other value rejects the record, and so does a number with more than 29
///   digits before the point.
/// * Each number is first rounded to 9 decimal places, with halves away from zero. A sum is then
///   exact, and cannot overflow. An average is rounded in the same way. Results have no exponent
///   and no needless zeros: `40`, `0.3`.
/// * `min` and `max` also take times in text, and give them as written. Every number is less than
///   every time.
/// * `first` and `last` take any value. They go by the records' full times, then by their numbers
///   in their splits. All `last` of a row come from one record: the last that has any of their
///   fields. So do all `first`. A value from CSV stays text.
/// * `first_non_null` and `last_non_null` each choose a record of their own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Aggregate {
    pub(super) function: Function,
    pub(super) field: Option<Field>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Function {
    Count,
    CountDistinct,
    Sum,
    Min,
    Max,
    Avg,
    First,
    Last,
    FirstNonNull,
    LastNonNull,
}

impl Function {
    const ALL: [Self; 10] = [
        Self::Count,
        Self::Sum,
        Self::Min,
        Self::Max,
        Self::Avg,
        Self::First,
        Self::Last,
        Self::CountDistinct,
        Self::FirstNonNull,
        Self::LastNonNull,
    ];

    fn name(self) -> &'static str {
        match self {
            Self::Count => "count",
            Self::Sum => "sum",
            Self::Min => "min",
            Self::Max => "max",
            Self::Avg => "avg",
            Self::First => "first",
            Self::Last => "last",
            Self::CountDistinct => "count_distinct",
            Self::FirstNonNull => "first_non_null",
            Self::LastNonNull => "last_non_null",
        }
    }

    /// Whether its result depends on the order of the records.
    pub(super) fn is_ordered(self) -> bool {
        matches!(
            self,
            Self::First | Self::Last | Self::FirstNonNull | Self::LastNonNull
        )
    }
}

impl Aggregate {
    /// The names of the functions.
    pub fn functions() -> [&'static str; Function::ALL.len()] {
        Function::ALL.map(Function::name)
    }
}

impl FromStr for Aggregate {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let (name, field) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
        let function = Function::ALL
            .into_iter()
            .find(|function| function.name() == name)
            .ok_or_else(|| {
                let all = Self::functions().join(", ");
                format!(
                    "`{name}` is not a function of a window. Write one of {all}, for example `sum \
                     quantity`"
                )
            })?;
        match (function, field.trim_start()) {
            (Function::Count, "" | "*") => Ok(Self {
                function,
                field: None,
            }),
            (Function::Count, field) if field.starts_with("distinct ") => Err(
                "`count` takes only a field. Write for example `count_distinct customer`"
                    .to_owned(),
            ),
            (_, "" | "*") => Err(format!(
                "`{name}` needs a field, for example `{name} price`"
            )),
            (_, field) => Ok(Self {
                function,
                field: Some(field.parse()?),
            }),
        }
    }
}

impl fmt::Display for Aggregate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.function.name())?;
        self.field
            .iter()
            .try_for_each(|field| write!(f, " {field}"))
    }
}
