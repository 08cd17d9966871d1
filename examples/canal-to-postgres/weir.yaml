# Applies Canal's flat messages (CDC from MySQL) to the tables that they name. One topic can hold the
# changes of many tables. The messages in the tests below do not come from a real Canal server.
ledger: sqlite://weir.db
pipelines:
  shop:
    source:
      kafka: { brokers: ["${KAFKA}"], topics: ["${PREFIX}.canal"], format: json, changes: canal }
    route: {}
    checkpoint: { interval: 1s }
    sinks:
      db:
        plugin: postgres
        config: { url: "${DATABASE_URL}", table: "${route}", mode: upsert, deleted: __deleted }
        grant: { tcp: ["${POSTGRES}"] }
    tests:
      - name: a changed key deletes the old row
        input: { table: notes, type: UPDATE, pkNames: [id], mysqlType: { id: int, v: text }, data: [{ id: "2", v: a }], old: [{ id: "1" }] }
        output: [{ id: 1, v: a, __deleted: true, __table: notes }, { id: 2, v: a, __deleted: false, __table: notes }]
      - name: a delete
        input: { table: notes, type: DELETE, pkNames: [id], mysqlType: { id: int, v: text }, data: [{ id: "2", v: a }] }
        output: { id: 2, v: a, __deleted: true, __table: notes }
      - name: other statements are dropped
        input: { table: notes, type: ALTER, isDdl: true, data: null }
        output: []
