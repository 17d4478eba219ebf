# A configuration file of 0.7.0, with an account of each channel. It stays as it is.
accounts:
  bot:
    type: telegram
    token: "1234:token"
    apiUrl: &service http://127.0.0.1:21480
    localServer: true
    businessChats: true
  shop:
    type: whatsapp
    phoneNumberId: 100000000000000001
    <<: &meta { token: token, appSecret: { file: secret.txt }, verifyToken: verify, apiUrl: *service }
    headers: { x-team: support }
    perSecond: 20
    perSecondInConversation: 0.5
    optOutWords: [stop, unsubscribe]
    optInWords: [start]
  page: { type: messenger, pageId: 002, humanAgent: true, <<: *meta }
  photos: { type: instagram, userId: 3, <<: *meta }
  pagers: { type: pager, key: { file: secret.txt } }
endpoints:
  failures:
    url: http://127.0.0.1:21480/failures
    types: [message.failed]
    conversations: [sandbox]
    timeoutSeconds: 20
    goneAfterPeople: 5
    secret: { file: secret.txt }
  pager-bot: { pull: true, conversations: [pagers], allTenants: true }
