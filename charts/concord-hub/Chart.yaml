apiVersion: v2
name: concord-hub
description: Runs the Concord hub, which connects applications to chat channels and keeps each person's message history
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.30.0-0"
keywords: [messaging, chat, whatsapp, telegram, webhooks]
