-- +goose Up
CREATE TABLE fairlead_group_delivery (
  grp      varchar(255) COLLATE "C" NOT NULL,
  revision bigint NOT NULL,
  updated  bigint NOT NULL,
  content  bytea,
  PRIMARY KEY (grp)
);
CREATE INDEX fairlead_group_object_grp_version_idx ON fairlead_group_object (grp, stale, scaled, told);

-- +goose Down
DROP INDEX fairlead_group_object_grp_version_idx;
DROP TABLE fairlead_group_delivery;
