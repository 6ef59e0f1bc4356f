-- +goose Up
-- The marks of bridges, and the restores that they revealed. Restoring a dump from before this migration leaves the
-- table in place, where its rows would hide that restore.
DROP TABLE IF EXISTS fairlead_continuity;
CREATE TABLE IF NOT EXISTS fairlead_continuity (
  id       varchar(64) NOT NULL,
  mark     bigint NOT NULL,
  restored bigint NOT NULL,
  PRIMARY KEY (id),
  KEY restored_idx (restored)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- +goose Down
DROP TABLE fairlead_continuity;
