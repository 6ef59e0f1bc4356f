-- +goose Up
DROP TABLE IF EXISTS fairlead_continuity;
CREATE TABLE fairlead_continuity (
  id       varchar(64) COLLATE "C" NOT NULL,
  mark     bigint NOT NULL,
  restored bigint NOT NULL,
  PRIMARY KEY (id)
);
CREATE INDEX fairlead_continuity_restored_idx ON fairlead_continuity (restored);

-- +goose Down
DROP TABLE fairlead_continuity;
