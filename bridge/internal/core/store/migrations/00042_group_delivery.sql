-- +goose Up
-- Which members have received each object of a group. Older bridges neither write nor read this table.
CREATE TABLE IF NOT EXISTS fairlead_group_delivery (
  grp      varchar(255) NOT NULL COMMENT 'the group',
  revision bigint       NOT NULL,
  updated  bigint       NOT NULL COMMENT 'ms',
  content  longblob     NULL COMMENT 'JSON, without manifests',
  PRIMARY KEY (grp)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;
CREATE INDEX grp_version_idx ON fairlead_group_object (grp, stale, scaled, told);

-- +goose Down
DROP INDEX grp_version_idx ON fairlead_group_object;
DROP TABLE fairlead_group_delivery;
