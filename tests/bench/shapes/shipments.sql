-- 16 columns with decimals, dates, and text that needs quotes.
select
    i // 4 as order_id,
    pick(i, 1, 200000) as part,
    pick(i, 2, 10000) as supplier,
    1 + i % 4 as line,
    1 + pick(i, 3, 50) as quantity,
    money(i, 4, 90000) as price,
    (pick(i, 5, 11) / 100)::decimal(4, 2) as discount,
    (pick(i, 6, 9) / 100)::decimal(4, 2) as tax,
    one_of(i, 7, ['A', 'N', 'R']) as returned,
    one_of(i, 8, ['open', 'closed']) as status,
    date '2018-01-01' + pick(i, 9, 2500)::int as shipped,
    date '2018-01-01' + pick(i, 10, 2500)::int as promised,
    date '2018-01-01' + pick(i, 11, 2500)::int as received,
    one_of(i, 12, ['in person', 'cash, on delivery', 'none', 'take back']) as handover,
    one_of(i, 13, ['air', 'rail', 'ship', 'truck', 'mail']) as carrier,
    words(i, 14, 9) as remark
from rows
