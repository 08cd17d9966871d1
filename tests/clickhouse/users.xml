<!-- This build of ClickHouse cannot create users with SQL. -->
<clickhouse>
  <profiles>
    <default/>
    <careless>
      <async_insert>1</async_insert>
      <wait_for_async_insert>0</wait_for_async_insert>
      <insert_deduplicate>0</insert_deduplicate>
      <deduplicate_insert>disable</deduplicate_insert>
      <deduplicate_blocks_in_dependent_materialized_views>0</deduplicate_blocks_in_dependent_materialized_views>
      <materialized_views_ignore_errors>1</materialized_views_ignore_errors>
      <input_format_allow_errors_num>100</input_format_allow_errors_num>
    </careless>
    <always_async>
      <async_insert>1</async_insert>
      <constraints><async_insert><readonly/></async_insert></constraints>
    </always_async>
  </profiles>
  <users>
    <!-- ClickHouse starts its listener as this user. -->
    <default><password/></default>
    <!-- This user has all privileges. -->
    <weir><password from_env="SERVER_PASSWORD"/></weir>
    <!-- These two have only the privileges that the sink's manual lists, without and with views. -->
    <loader>
      <password from_env="SERVER_PASSWORD"/>
      <grants>
        <query>GRANT INSERT, CREATE TABLE, ALTER ADD COLUMN ON default.t</query>
        <query>GRANT TABLE ENGINE ON MergeTree</query>
      </grants>
    </loader>
    <view_loader>
      <password from_env="SERVER_PASSWORD"/>
      <grants>
        <query>GRANT INSERT, SELECT ON default.t</query>
        <query>GRANT SHOW TABLES ON default.v</query>
        <query>GRANT SHOW TABLES ON default.copy</query>
      </grants>
    </view_loader>
    <reader>
      <password from_env="SERVER_PASSWORD"/>
      <grants><query>GRANT SELECT ON default.*</query></grants>
    </reader>
    <careless><password from_env="SERVER_PASSWORD"/><profile>careless</profile></careless>
    <always_async><password from_env="SERVER_PASSWORD"/><profile>always_async</profile></always_async>
  </users>
</clickhouse>
