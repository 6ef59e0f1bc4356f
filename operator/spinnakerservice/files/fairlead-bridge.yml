# What bridges do beyond what the variables of their container say, which win. docs/bridge-configuration.md has all keys.
# Policies are followed while bridges run, within two minutes. Anything else counts when they start again.
#
# cache:
#   policies:
#     - accounts: ["*"]
#       all: true               # every kind, custom resources among them
# accounts:
#   policies:
#     - accounts: ["prod-*"]
#       logLevel: debug
