-- Each column, with the type that is left when domains, arrays and ranges are unwrapped.
layers(attnum, type, modifier, is_array, is_range, depth) as (
    select attnum, atttypid, atttypmod, false, false, 0
    from pg_attribute where attrelid = (select oid from root) and attnum > 0 and not attisdropped
  union all
    select attnum, inside, greatest(modifier, typtypmod), is_array or typtype = 'b', is_range or typtype in ('r', 'm'), depth + 1
    from layers join pg_type t on t.oid = type, lateral (select case
        when typtype = 'd' then typbasetype
        when typtype = 'r' then (select rngsubtype from pg_range where rngtypid = t.oid)
        -- By way of JSON, because this column exists only since version 14.
        when typtype = 'm' then (select rngsubtype from pg_range r where to_json(r) ->> 'rngmultitypid' = t.oid::text)
        when typcategory = 'A' then typelem
      end as inside) next
    where inside <> 0
)
select distinct on (a.attnum)
  attname as name, attnotnull as not_null,
  exists (select from pg_constraint where conrelid = attrelid and contype = 'p' and a.attnum = any(conkey)) as is_primary,
  case
    when attgenerated <> '' then 'generated'
    when expression like 'nextval(%' then 'sequence'
    when expression is not null then 'default'
    else 'null'
  end as fill,
  json_build_object(
    'number', a.attnum, 'declared', format_type(atttypid, atttypmod), 'is_array', is_array, 'is_range', is_range,
    'base', case base.typtype when 'c' then 'record' when 'b' then base.typname else '' end,
    'modifier', case base.oid when 'money'::regtype then scale(0::money::numeric) else modifier end,
    'point', case base.oid when 'money'::regtype then substring(1.5::money::text from '1([^0-9])5') end,
    'has_empty', base.typcategory = 'S' or base.typname in ('char', 'bytea', 'varbit', 'xml', 'tsvector', 'tsquery', 'refcursor')
      or exists (select from pg_enum where enumtypid = base.oid and enumlabel = ''),
    'first_label', (select enumlabel from pg_enum where enumtypid = base.oid order by enumsortorder limit 1),
    'extension', case when base.typtype = 'b' and base.typnamespace <> 'pg_catalog'::regnamespace then format_type(base.oid, -1) end,
    -- Without the modifier, because a cast would cut a value that COPY refuses.
    'default', '(' || expression || ')::' || format_type(atttypid, -1),
    'sequence', sequence,
    'key', (select json_build_array(array_position(conkey, a.attnum), conname) from pg_constraint
            where conrelid = attrelid and contype = 'p' and a.attnum = any(conkey)),
    'default_has_effects', sequence is not null or expression like '%nextval(%' is true or exists (
      select from pg_depend join pg_proc p on refclassid = 'pg_proc'::regclass and p.oid = refobjid
      where (classid, objid) in (('pg_attrdef'::regclass, d.oid), ('pg_type'::regclass, atttypid)) and provolatile = 'v')
  ) as kind
from layers join pg_attribute a on attrelid = (select oid from root) and a.attnum = layers.attnum
join pg_type base on base.oid = type
left join pg_attrdef d on adrelid = attrelid and adnum = a.attnum
left join lateral (
  select oid::regclass::text as sequence from pg_class where relkind = 'S' and oid = any(array(
    select refobjid from pg_depend where classid = 'pg_attrdef'::regclass and objid = d.oid and refclassid = 'pg_class'::regclass
    union all
    select objid from pg_depend where classid = 'pg_class'::regclass and deptype = 'i'
      and (refclassid, refobjid, refobjsubid) = ('pg_class'::regclass, attrelid, a.attnum)))
) counter on true,
lateral (select case
    when attidentity <> '' then format('nextval(%L)', sequence)
    else coalesce(pg_get_expr(adbin, adrelid), (select pg_get_expr(typdefaultbin, 0) from pg_type where oid = atttypid))
  end as expression) filling
order by a.attnum, depth desc
