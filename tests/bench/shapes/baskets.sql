-- Orders with a struct, and a list of structs.
select
    i as id,
    strftime(moment(i, 1), '%Y-%m-%dT%H:%M:%S') as created,
    {
        'id': pick(i, 2, 200000),
        'name': 'Customer ' || pick(i, 2, 200000),
        'address': {
            'city': one_of(i, 3, ['Lisbon', 'Zürich', 'Oslo', 'Kraków', 'Turin', 'Ghent']),
            'zip': (10000 + pick(i, 4, 9000))::varchar
        }
    } as customer,
    [
        {'sku': 'SKU-' || pick(i * 8 + n, 5, 5000), 'quantity': 1 + pick(i * 8 + n, 6, 9), 'price': money(i * 8 + n, 7, 300)}
        for n in range(1 + pick(i, 8, 4))
    ] as items,
    sometimes(i, 9, words(i, 9, 4)) as note
from rows
