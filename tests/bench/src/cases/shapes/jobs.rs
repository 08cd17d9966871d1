//! The jobs, as Weir and DuckDB spell them. A map's query names its fields in the order in which
//! VRL writes them.

pub(super) struct Job {
    pub(super) name: &'static str,
    pub(super) shape: Shape,
    /// `csv`, `json` or `parquet`.
    pub(super) format: &'static str,
    pub(super) work: Work,
}

pub(crate) struct Shape {
    /// Makes a record for each `i` of `rows`.
    pub(super) query: &'static str,
    /// The key `columns` of the file sink.
    pub(crate) columns: &'static str,
    /// The same types.
    pub(super) in_duckdb: &'static str,
}

pub(super) enum Work {
    Parquet,
    JsonLines,
    /// `query` reads `given`, whose columns have these `types`.
    Step {
        step: &'static str,
        query: &'static str,
        types: &'static str,
    },
}

pub(crate) const BASKETS: Shape = Shape {
    query: include_str!("../../../shapes/baskets.sql"),
    columns: "id: long, created: local_timestamp, customer: 'struct<id: long, name: string, \
              address: struct<city: string, zip: string>>', items: 'list<struct<sku: string, \
              quantity: int, price: decimal(12,2)>>', note: string",
    in_duckdb: "id: 'bigint', created: 'timestamp', customer: 'struct(id bigint, name text, \
                address struct(city text, zip text))', items: 'struct(sku text, quantity int, \
                price decimal(12,2))[]', note: 'text'",
};

const SHIPMENTS: Shape = Shape {
    query: include_str!("../../../shapes/shipments.sql"),
    columns: "order_id: long, part: long, supplier: long, line: int, quantity: int, price: \
              'decimal(12,2)', discount: 'decimal(4,2)', tax: 'decimal(4,2)', returned: string, \
              status: string, shipped: date, promised: date, received: date, handover: string, \
              carrier: string, remark: string",
    in_duckdb: "order_id: 'bigint', part: 'bigint', supplier: 'bigint', line: 'int', quantity: \
                'int', price: 'decimal(12,2)', discount: 'decimal(4,2)', tax: 'decimal(4,2)', \
                returned: 'text', status: 'text', shipped: 'date', promised: 'date', received: \
                'date', handover: 'text', carrier: 'text', remark: 'text'",
};

pub(crate) const TRIPS: Shape = Shape {
    query: include_str!("../../../shapes/trips.sql"),
    columns: "vendor: int, began: local_timestamp, ended: local_timestamp, passengers: int, \
              distance: double, tariff: int, forwarded: string, origin: int, destination: int, \
              payment: int, fare: double, extra: double, tax: double, tip: double, tolls: double, \
              surcharge: double, total: double, congestion: double, airport: double",
    in_duckdb: "vendor: 'int', began: 'timestamp', ended: 'timestamp', passengers: 'int', \
                distance: 'double', tariff: 'int', forwarded: 'text', origin: 'int', destination: \
                'int', payment: 'int', fare: 'double', extra: 'double', tax: 'double', tip: \
                'double', tolls: 'double', surcharge: 'double', total: 'double', congestion: \
                'double', airport: 'double'",
};

pub(crate) const VISITS: Shape = Shape {
    query: include_str!("../../../shapes/visits.sql"),
    columns: "",
    in_duckdb: "id: 'bigint', seen: 'text', visitor: 'text', account: 'bigint', kind: 'text', \
                url: 'text', referrer: 'text', title: 'text', country: 'text', city: 'text', \
                device: 'text', browser: 'text', width: 'int', height: 'int', millis: 'int', \
                status: 'int', bytes: 'int', price: 'double', quantity: 'int', is_new: 'boolean', \
                coupon: 'text'",
};

pub(super) const JOBS: [Job; 10] = [
    Job {
        name: "nested JSON into Parquet",
        shape: BASKETS,
        format: "json",
        work: Work::Parquet,
    },
    Job {
        name: "CSV of 16 columns into Parquet",
        shape: SHIPMENTS,
        format: "csv",
        work: Work::Parquet,
    },
    Job {
        name: "CSV with nulls into Parquet",
        shape: TRIPS,
        format: "csv",
        work: Work::Parquet,
    },
    Job {
        name: "JSON with nulls into Parquet",
        shape: TRIPS,
        format: "json",
        work: Work::Parquet,
    },
    Job {
        name: "Parquet into JSON lines",
        shape: VISITS,
        format: "parquet",
        work: Work::JsonLines,
    },
    Job {
        name: "a map that lifts nested fields",
        shape: BASKETS,
        format: "json",
        work: Work::Step {
            step: "map: '.buyer = .customer.name; .city = .customer.address.city; .sku = \
                   .items[0].sku; del(.customer); del(.items)'",
            query: "select customer.name as buyer, customer.address.city, created, id, note, \
                    items[1].sku as sku from given",
            types: "id: 'bigint', created: 'text', customer: 'struct(name text, address \
                    struct(city text))', items: 'struct(sku text)[]', note: 'text'",
        },
    },
    Job {
        name: "a map that counts a nested list",
        shape: BASKETS,
        format: "json",
        work: Work::Step {
            step: "map: '.count = length!(.items); .sku = .items[0].sku; del(.customer); \
                   del(.items)'",
            query: "select len(items) as count, created, id, note, items[1].sku as sku from given",
            types: "id: 'bigint', created: 'text', items: 'struct(sku text)[]', note: 'text'",
        },
    },
    Job {
        name: "a map that computes three fields of 21",
        shape: VISITS,
        format: "json",
        work: Work::Step {
            step: "map: '.total = to_float!(.price) * to_int!(.quantity); .country = \
                   upcase!(.country); .is_slow = to_int!(.millis) > 3000'",
            query: "select account, browser, bytes, city, upper(country) as country, coupon, \
                    device, height, id, is_new, millis > 3000 as is_slow, kind, millis, price, \
                    quantity, referrer, seen, status, title, price * quantity as total, url, \
                    visitor, width from given",
            types: VISITS.in_duckdb,
        },
    },
    Job {
        name: "a map that converts two fields of CSV",
        shape: SHIPMENTS,
        format: "csv",
        work: Work::Step {
            step: "map: '.quantity = to_int!(.quantity); .price = to_float!(.price)'",
            query: "select carrier, discount, handover, line, order_id, part, price, promised, \
                    quantity, received, remark, returned, shipped, status, supplier, tax from \
                    given",
            types: "order_id: 'text', part: 'text', supplier: 'text', line: 'text', quantity: \
                    'int', price: 'double', discount: 'text', tax: 'text', returned: 'text', \
                    status: 'text', shipped: 'text', promised: 'text', received: 'text', \
                    handover: 'text', carrier: 'text', remark: 'text'",
        },
    },
    Job {
        name: "a filter on two numbers",
        shape: VISITS,
        format: "json",
        work: Work::Step {
            step: "filter: 'to_float!(.price) > 100 && to_int!(.millis) < 4500'",
            query: "from given where price > 100 and millis < 4500",
            types: VISITS.in_duckdb,
        },
    },
];
