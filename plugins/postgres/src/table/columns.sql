-- Each column, with the type that is left when domains, arrays and ranges are unwrapped.
layers(attnum, type, modifier, is_list, depth) as (
    select attnum, atttypid, atttypmod, false, 0
    from pg_attribute where attrelid = (select oid from root) and attnum > 0 and not attisdropped
  union all
    select attnum, inside, greatest(modifier, typtypmod), is_list or typtype <> 'd', depth + 1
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
  (select json_build_object('base', case typtype when 'c' then 'record' when 'b' then typname else '' end, 'modifier', modifier, 'is_list', is_list)
   from pg_type where oid = type) as kind,
  case
    when attgenerated <> '' then 'generated'
    when attidentity <> '' or pg_get_expr(adbin, adrelid) like 'nextval(%' then 'sequence'
    when atthasdef or (select typdefault is not null from pg_type where oid = atttypid) then 'default'
    else 'null'
  end as fill
from layers join pg_attribute a on attrelid = (select oid from root) and a.attnum = layers.attnum
left join pg_attrdef on adrelid = attrelid and adnum = a.attnum
order by a.attnum, depth desc
