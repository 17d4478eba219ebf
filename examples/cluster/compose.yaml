services:
  app:
    build: .
    deploy: { replicas: 3 }
    environment:
      JOIN: dns://app:2380
      CLUSTER_SECRET: ${CLUSTER_SECRET:?}
    ports: ["127.0.0.1::3000"]
    # Each replica gets a volume of its own. A named volume would be shared.
    volumes: [/app/data]
    stop_grace_period: 30s
    restart: unless-stopped
