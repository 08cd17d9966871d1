-- 21 fields with long text, escapes and nulls.
select
    i as id,
    strftime(moment(i, 1), '%Y-%m-%dT%H:%M:%SZ') as seen,
    md5(pick(i, 2, 100000)::varchar) as visitor,
    sometimes(i, 3, pick(i, 3, 50000)) as account,
    one_of(i, 4, ['view', 'click', 'add', 'buy']) as kind,
    'https://shop.example/products/' || pick(i, 5, 5000) || '?campaign=' || pick(i, 6, 40) as url,
    sometimes(i, 7, 'https://search.example/?q=' || pick(i, 7, 9000)) as referrer,
    words(i, 8, 12) as title,
    one_of(i, 9, ['de', 'pt', 'no', 'pl', 'it', 'be']) as country,
    one_of(i, 10, ['Lisbon', 'Zürich', 'Oslo', 'Kraków', 'Turin', 'Ghent']) as city,
    one_of(i, 11, ['phone', 'tablet', 'desktop']) as device,
    one_of(i, 12, ['Firefox', 'Chrome', 'Safari']) as browser,
    320 + pick(i, 13, 2000) as width,
    480 + pick(i, 14, 1000) as height,
    pick(i, 15, 9000) as millis,
    one_of(i, 16, [200, 200, 200, 304, 404]) as status,
    pick(i, 17, 900000) as bytes,
    money(i, 18, 300)::double as price,
    1 + pick(i, 19, 9) as quantity,
    pick(i, 20, 2) = 0 as is_new,
    sometimes(i, 21, 'SAVE' || pick(i, 21, 30)) as coupon
from rows
