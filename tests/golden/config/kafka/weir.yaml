pipelines:
  no-topic:
    source: { kafka: { brokers: ["k:9092"] } }
    sinks: { out: { plugin: count } }
  one-string:
    source: { kafka: { brokers: ["a:9092,b:9092"], topics: [t] } }
    sinks: { out: { plugin: count } }
  glob:
    source: { kafka: { brokers: ["k:9092"], pattern: "*-orders" } }
    sinks: { out: { plugin: count } }
  start:
    source: { kafka: { brokers: ["k:9092"], topics: [t], start: yesterday } }
    sinks: { out: { plugin: count } }
  no-tls:
    source: { kafka: { brokers: ["k:9092"], topics: [t], ca_file: ca.pem } }
    sinks: { out: { plugin: count } }
  login:
    source: { kafka: { brokers: ["k:9092"], topics: [t], sasl: { mechanism: scram-sha-512, user: u } } }
    sinks: { out: { plugin: count } }
  password-in-clear:
    source: { kafka: { brokers: ["k:9092"], topics: [t], sasl: { mechanism: PLAIN, user: u, password: hunter22 } } }
    sinks: { out: { plugin: count } }
  trusted-network:
    source: { kafka: { brokers: ["k:9092"], topics: [t], tls: false, sasl: { mechanism: PLAIN, user: u, password: hunter22 } } }
    sinks: { out: { plugin: count } }
  grant:
    source: { kafka: { brokers: ["k:9092"], topics: [t] } }
    sinks: { out: { plugin: count, grant: { tcp: ["*:9092"], key_file: none.key } } }
