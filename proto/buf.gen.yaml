# Generates all message types. Agents and peer bridges use gRPC; the plugin, the CLI and the console use Connect.
version: v2
plugins:
  - local: protoc-gen-go
    out: gen
    opt: paths=source_relative
