-- +goose Up

-- Accounts that nobody changes through Clouddriver until a time. Bridges of earlier versions do not know of it.
CREATE TABLE fairlead_freeze (
  pattern varchar(90)   NOT NULL,
  until   bigint        NOT NULL COMMENT 'ms',
  reason  varchar(2048) NOT NULL COMMENT 'for those who are refused',
  actor   varchar(255)  NOT NULL COMMENT 'who froze them',
  since   bigint        NOT NULL COMMENT 'ms',
  PRIMARY KEY (pattern)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- +goose Down
DROP TABLE fairlead_freeze;
