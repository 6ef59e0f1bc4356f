-- +goose Up
-- The Fiat role syncs that bridges delegate to a plugin. A row exists only while its bridge waits for the result.
CREATE TABLE IF NOT EXISTS fairlead_role_sync (
  id      varchar(64) NOT NULL,
  state   varchar(16) NOT NULL,
  problem varchar(1024) NOT NULL,
  updated bigint NOT NULL,
  PRIMARY KEY (id)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- +goose Down
DROP TABLE fairlead_role_sync;
