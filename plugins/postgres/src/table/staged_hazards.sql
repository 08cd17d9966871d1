-- One sentence for each way in which the table could refuse a row that the staging table took.
, columns as (
  select a.*, d.oid as default_oid, attname <> all(written) and attgenerated = '' as omitted,
    attidentity <> '' or pg_get_expr(adbin, adrelid) ~ '^(nextval|gen_random_uuid|uuid_generate_v4|uuidv[47])[(][^()]*[)]$' as never_repeats
  from sink, pg_attribute a left join pg_attrdef d on adrelid = attrelid and adnum = attnum
  where attrelid = any(array(select oid from tree)) and attnum > 0 and not attisdropped
), own as (
  select * from columns where attrelid = (select oid from root)
), uniques as (
  select indexrelid, indrelid, names,
    names @> key and names <@ key and indimmediate and indisvalid and indpred is null and indexprs is null as is_key
  from sink, tree join pg_index on indrelid = tree.oid, lateral (
    select array(select attname from columns where attrelid = indrelid and attnum = any(indkey[0:indnkeyatts - 1])) as names) keys
  where indisunique
)
select format('it has the %s %I', case contype when 'f' then 'foreign key' else 'exclusion constraint' end, conname)
from tree join pg_constraint on conrelid = tree.oid where contype in ('f', 'x')
union
-- In tgtype, 4 is INSERT, 8 is DELETE and 16 is UPDATE.
select format('the trigger %I may raise an error or skip a row (if it never does, set `trust_triggers: true`)', tgname)
from sink, tree join pg_trigger on tgrelid = tree.oid
where not trusts_triggers and not tgisinternal and tgenabled in ('O', 'A')
  and tgtype & case when deletes_rows then 28 when key <> '{}' then 20 else 4 end <> 0
union
-- In ev_type, 2 is UPDATE, 3 is INSERT and 4 is DELETE.
select format('it has the rule %I', rulename) from sink, root join pg_rewrite on ev_class = root.oid
where ev_type in ('2', '3') or ev_type = '4' and deletes_rows
union
select format('the unique index %s may reject a row (`mode: upsert` allows one, as its `key`)', indexrelid::regclass)
from uniques where not is_key and not exists (select from own where attname = any(names) and omitted and never_repeats)
union
select format('it has no plain unique index on exactly the columns of `key` (run: ALTER TABLE %s ADD UNIQUE (%s))',
  root.oid::regclass, array_to_string(array(select quote_ident(part::text) from unnest(key) part), ', '))
from sink, root where key <> '{}' and not exists (select from uniques where is_key and indrelid = root.oid)
union
select format('an upsert cannot update the identity column %I', attname)
from sink, own where key <> '{}' and attidentity = 'a' and not omitted and attname <> all(key)
union
select 'it is a partition, and accepts only some values' from root where relispartition
union
-- Hash partitions have no default. They are complete if their shares add up to one.
select format('a partition may be missing, because %I has no default partition', relname)
from tree join pg_partitioned_table on partrelid = tree.oid
where partdefid = 0 and case partstrat when 'h' then 1 is distinct from (
  select round(sum(1.0 / substring(pg_get_expr(part.relpartbound, part.oid) from 'modulus ([0-9]+)')::int), 12)
  from pg_inherits join tree part on part.oid = inhrelid where inhparent = partrelid) else true end
union
select format('the partition %I has its own constraint %I', relname, conname)
from tree join pg_constraint on conrelid = tree.oid where relispartition and contype = 'c' and coninhcount = 0
union
select format('the partition %s has its own NOT NULL on %I', part.attrelid::regclass, attname)
from columns part join own using (attname) where part.attnotnull and not own.attnotnull
union
select format('the check %I combines written and omitted columns', conname)
from pg_constraint join own on conrelid = attrelid and attnum = any(conkey)
where contype = 'c' group by conname having count(distinct omitted) = 2
union
-- Since version 15 the expression has the dependency; before, the column had it.
select format('the generated column %I combines written and omitted columns', made.attname)
from own made, own used
join pg_depend on refclassid = 'pg_class'::regclass and refobjid = used.attrelid and refobjsubid = used.attnum
where made.attgenerated <> '' and used.attgenerated = ''
  and (classid, objid, objsubid) in (('pg_attrdef'::regclass, made.default_oid, 0), ('pg_class'::regclass, made.attrelid, made.attnum))
group by made.attname having count(distinct used.omitted) = 2
union
-- A later version may bring a kind of constraint that the staging table does not get.
select format('the sink does not know the kind of its constraint %I', conname)
from tree join pg_constraint on conrelid = tree.oid where contype not in ('c', 'f', 'n', 'p', 't', 'u', 'x')
union
select format('the key %s is WITHOUT OVERLAPS', indexrelid::regclass)
from tree join pg_index on indrelid = tree.oid where indisunique and indisexclusion
union
-- The upsert would meet one row twice, because it tells keys apart as their columns do.
select format('the unique index %s compares %I in another way than the column does', indexrelid::regclass, attname)
from uniques join pg_index using (indexrelid, indrelid), generate_series(0, indnkeyatts - 1) place, columns, pg_opclass class
where is_key and (attrelid, attnum) = (indrelid, indkey[place]) and class.oid = indclass[place] and (
  not opcdefault and opcnamespace <> 'pg_catalog'::regnamespace
  or indcollation[place] <> attcollation and exists (select from pg_collation where oid = indcollation[place] and not collisdeterministic))
union
select format('the foreign key %I of %s refers to %I, which an upsert changes', conname, conrelid::regclass, attname)
from sink, columns join pg_constraint on confrelid = attrelid and attnum = any(confkey)
where key <> '{}' and contype = 'f' and not omitted and attname <> all(key)
union
-- In confdeltype, a is NO ACTION and r is RESTRICT.
select format('the foreign key %I of %s may reject a delete', conname, conrelid::regclass)
from sink, tree join pg_constraint on confrelid = tree.oid where deletes_rows and contype = 'f' and confdeltype in ('a', 'r')
union
select format('the check %I combines a column that a soft delete sets with stored values', conname)
from sink, pg_constraint join own on conrelid = attrelid and attnum = any(conkey)
where contype = 'c' and attname <> all(key) group by conname having count(distinct attname = any(marked)) = 2
union
select format('a delete has no value for column %I, whose domain is NOT NULL', attname)
from sink, own join pg_type t on t.oid = atttypid
where (deletes_rows or marked <> '{}') and typnotnull and not omitted and attname <> all(key || marked)
union
-- An upsert checks the values that it leaves in a row, too.
select format('stored rows may break the constraint %I, which is NOT VALID', conname)
from sink, own join pg_constraint c on conrelid = attrelid and attnum = any(conkey)
where key <> '{}' and contype in ('c', 'n') and not convalidated and to_json(c) ->> 'conenforced' is distinct from 'false'
  and (omitted or keeps_missing)
union
select format('with `missing_fields: default`, the check %I combines new and stored values', conname)
from sink, pg_constraint join own on conrelid = attrelid and attnum = any(conkey)
where keeps_missing and contype = 'c' and not omitted and attname <> all(key) group by conname having count(*) > 1
