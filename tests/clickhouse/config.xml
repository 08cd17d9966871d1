<!-- scripts/clickhouse.sh sets the variables of this file and of users.xml. -->
<clickhouse>
  <listen_host>127.0.0.1</listen_host>
  <http_port from_env="SERVER_PORT"/>
  <users_config>users.xml</users_config>
  <send_crash_reports><enabled>false</enabled></send_crash_reports>
</clickhouse>
