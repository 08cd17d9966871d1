//! Orders for a window by minute and product, and the rows that they must give. The rows are
//! computed here without any code of the host.

use std::collections::BTreeMap;
use std::fmt;

/// An order. It displays as about 195 bytes of JSON.
#[derive(Clone, Copy, Debug)]
pub struct Order {
    /// Makes the order unique, and decides its quantity and price.
    pub id: u64,
    /// Seconds since the start of January 2024, within that month.
    pub second: u64,
    /// The number in the product's name.
    pub product: u64,
}

impl Order {
    fn quantity(self) -> u64 {
        1 + self.id % 9
    }

    /// Odd, so that no price ends in a zero, and all programs print it alike.
    fn cents(self) -> u64 {
        (self.id * 7_919 % 49_999) | 1
    }
}

impl fmt::Display for Order {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            id,
            second,
            product,
        } = *self;
        write!(
            f,
            r#"{{"id":{id},"customer":"c{:05}","country":"DE","product":"p{product:04}","#,
            id * 31 % 100_000
        )?;
        write!(
            f,
            r#""quantity":{},"price":{},"created":"{}","#,
            self.quantity(),
            price(self.cents()),
            time(second)
        )?;
        f.write_str(r#""comment":"please leave the parcel at the back door of the shop"}"#)
    }
}

/// The keys `time` and `steps`, as indented lines of a pipeline. `late` is a sink or `drop`. Orders
/// may be ten seconds out of order, and no split falls silent during a test.
pub fn yaml(late: &str) -> String {
    let rows = "orders: count, items: sum quantity, lowest: min price, highest: max price";
    format!(
        "  time: created\n  steps:\n    - window: {{ every: 1m, by: [product], rows: {{ {rows} \
         }}, wait: 10s, silence: 1h, late: {late} }}\n"
    )
}

/// The rows of that window, sorted by minute and product.
pub fn rows(orders: impl IntoIterator<Item = Order>) -> Vec<String> {
    let mut groups = BTreeMap::new();
    for order in orders {
        let (count, items, lowest, highest) = groups
            .entry((order.second / 60, order.product))
            .or_insert((0_u64, 0, u64::MAX, 0));
        *count += 1;
        *items += order.quantity();
        *lowest = order.cents().min(*lowest);
        *highest = order.cents().max(*highest);
    }
    let rows = groups
        .into_iter()
        .map(|((minute, product), (count, items, lowest, highest))| {
            let key = format!(
                r#""window_start":"{}","window_end":"{}","product":"p{product:04}""#,
                time(minute * 60),
                time(minute * 60 + 60)
            );
            format!(
                r#"{{{key},"orders":{count},"items":{items},"lowest":{},"highest":{}}}"#,
                price(lowest),
                price(highest)
            )
        });
    rows.collect()
}

fn time(second: u64) -> String {
    format!(
        "2024-01-{:02}T{:02}:{:02}:{:02}Z",
        1 + second / 86_400,
        second / 3_600 % 24,
        second / 60 % 60,
        second % 60
    )
}

fn price(cents: u64) -> String {
    format!("{}.{:02}", cents / 100, cents % 100)
}
