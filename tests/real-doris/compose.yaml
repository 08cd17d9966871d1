# One FE and one BE of Apache Doris for the end-to-end test in README.md. Not a setup for data that matters.
services:
  fe:
    image: apache/doris:fe-4.1.4
    network_mode: host
    environment:
      FE_SERVERS: "fe1:127.0.0.1:9010"
      FE_ID: "1"
    volumes: ["fe-meta:/opt/apache-doris/fe/doris-meta"]
  be:
    image: apache/doris:be-4.1.4
    network_mode: host
    environment:
      FE_SERVERS: "fe1:127.0.0.1:9010"
      BE_ADDR: "127.0.0.1:9050"
    volumes: ["be-storage:/opt/apache-doris/be/storage"]
    depends_on: [fe]
volumes:
  fe-meta:
  be-storage:
