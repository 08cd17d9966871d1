-- Values that depend only on the row `i`, and on a `salt` for each column.
create macro pick(i, salt, sides) as (hash(i * 101 + salt) % sides)::bigint;
create macro one_of(i, salt, choices) as choices[1 + pick(i, salt, len(choices))];
create macro money(i, salt, most) as (pick(i, salt, most * 100) / 100)::decimal(12, 2);
create macro moment(i, salt) as timestamp '2024-01-01' + to_seconds(i * 7 + pick(i, salt, 3600));
create macro sometimes(i, salt, value) as if(pick(i, salt + 50, 5) = 0, null, value);
create macro word(i, salt) as one_of(i, salt, [
    'parcel', 'left at the door', 'ring twice', 'fragile,', 'gift', 'second floor', 'no invoice', 'before noon,',
    '请放在门口', 'returned', 'express', '周末不在家', 'the 27" screen', 'Größe M', 'call first', 'in two parts'
]);
create macro words(i, salt, most) as array_to_string([word(i * 64 + n, salt) for n in range(1 + pick(i, salt, most))], ' ');
