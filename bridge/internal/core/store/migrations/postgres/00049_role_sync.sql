-- +goose Up
CREATE TABLE IF NOT EXISTS fairlead_role_sync (
  id      varchar(64) COLLATE "C" NOT NULL,
  state   varchar(16) COLLATE "C" NOT NULL,
  problem varchar(1024) COLLATE "C" NOT NULL,
  updated bigint NOT NULL,
  PRIMARY KEY (id)
);

-- +goose Down
DROP TABLE fairlead_role_sync;
