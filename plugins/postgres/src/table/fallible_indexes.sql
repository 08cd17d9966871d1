-- An expression can fail, and a value of variable length can be too long for an index. The start of
-- the definition is cut off by its length, because a name may contain any word.
select distinct substr(pg_get_indexdef(indexrelid), 1 + length(format('CREATE %sINDEX %I ON %s%s.%I ',
  case when indisunique then 'UNIQUE ' end, i.relname, case i.relkind when 'I' then 'ONLY ' end,
  tree.relnamespace::regnamespace, tree.relname)))
from tree join pg_index on indrelid = tree.oid join pg_class i on i.oid = indexrelid
where indexprs is not null or indpred is not null or exists (select from pg_attribute where attrelid = indexrelid and attlen < 0)
union
-- The expression of a partition key can fail, too.
select substring(pg_get_partkeydef(partrelid) from '[(].*') from tree join pg_partitioned_table on partrelid = tree.oid where partexprs is not null
