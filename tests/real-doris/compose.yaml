# One FE and one BE of Apache Doris for the end-to-end test in README.md. Not a setup for data that matters.
services:
  fe:
    image: apache/doris:fe-${DORIS_VERSION:-4.1.4}
    network_mode: host
    environment:
      FE_SERVERS: "fe1:127.0.0.1:9010"
      FE_ID: "1"
    volumes: ["fe-meta:/opt/apache-doris/fe/doris-meta"]
  be:
    image: apache/doris:be-${DORIS_VERSION:-4.1.4}
    network_mode: host
    environment:
      FE_SERVERS: "fe1:127.0.0.1:9010"
      BE_ADDR: "127.0.0.1:9050"
    volumes: ["be-storage:/opt/apache-doris/be/storage"]
    depends_on: [fe]
    # The cluster is ready when the FE has seen a heartbeat of this BE.
    healthcheck:
      test: ["CMD-SHELL", "curl -fs -u root: http://127.0.0.1:8030/api/health | grep -q 'online_backend_num.:1'"]
      interval: 5s
      retries: 120
volumes:
  fe-meta:
  be-storage:
