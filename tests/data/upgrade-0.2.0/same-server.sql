-- The sink names its target by the server's identifier. This gives a test's new server the identifier that the ledger knows.
alter function pg_control_system() rename to pg_control_system_of_this_server;
create function pg_catalog.pg_control_system() returns table (system_identifier bigint) language sql as 'select 7000000000000000001';
