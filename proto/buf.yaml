version: v2
lint:
  use: [STANDARD, COMMENT_SERVICE]
  except:
    # Stream frames are shared by both ends and by future services, so they are named after the stream, not an RPC.
    - RPC_REQUEST_STANDARD_NAME
    - RPC_RESPONSE_STANDARD_NAME
    - RPC_REQUEST_RESPONSE_UNIQUE
breaking:
  use: [WIRE_JSON]
