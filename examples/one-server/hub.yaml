endpoints:
  support-bot: { pull: true }

# Add your accounts, and put each secret into a file in this folder.
accounts:
#  telegram: { type: telegram, token: { file: telegram.token } }
