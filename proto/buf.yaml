version: v2
lint:
  use:
    - STANDARD
    - COMMENT_FIELD
    - COMMENT_MESSAGE
    - COMMENT_RPC
    - COMMENT_SERVICE
    - COMMENT_ENUM
    - COMMENT_ENUM_VALUE
  ignore_only:
    ENUM_VALUE_PREFIX: # its values are written on every RPC, and are scoped by a message
      - exchange/api/v1/options.proto
breaking:
  use:
    - FILE
  except:
    - FILE_SAME_GO_PACKAGE # releases up to 0.5.0 have none; `make proto` enforces its value
