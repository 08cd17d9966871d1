-- 19 columns, of which 7 have nulls.
select
    1 + pick(i, 1, 3) as vendor,
    moment(i, 2) as began,
    moment(i, 3) + to_hours(1) as ended,
    sometimes(i, 4, 1 + pick(i, 4, 5)) as passengers,
    money(i, 5, 30)::double as distance,
    sometimes(i, 6, 1 + pick(i, 6, 6)) as tariff,
    sometimes(i, 7, one_of(i, 7, ['Y', 'N'])) as forwarded,
    pick(i, 8, 265) as origin,
    pick(i, 9, 265) as destination,
    1 + pick(i, 10, 4) as payment,
    money(i, 11, 80)::double as fare,
    sometimes(i, 12, pick(i, 12, 8) / 2) as extra,
    pick(i, 13, 2) / 2 as tax,
    money(i, 14, 15)::double as tip,
    sometimes(i, 15, money(i, 15, 7)::double) as tolls,
    pick(i, 16, 2) * 0.3::double as surcharge,
    money(i, 17, 120)::double as total,
    sometimes(i, 18, pick(i, 18, 2) * 2.5::double) as congestion,
    sometimes(i, 19, pick(i, 19, 2) * 1.75::double) as airport
from rows
