-- +goose Up

-- What each group was last told of an object, for clusters that join later. Bridges of earlier versions add nothing.
CREATE TABLE fairlead_group_object (
  grp     varchar(90)  NOT NULL COMMENT 'the group',
  object  varchar(400) NOT NULL COMMENT 'kind/namespace/name',
  sealed  mediumblob   NOT NULL COMMENT 'fairlead.link.v1.Operation that made it so',
  scaled  int          COMMENT 'replicas that it was scaled to afterwards',
  stale   int          NOT NULL COMMENT 'later changes that are not in it',
  user    varchar(255) NOT NULL COMMENT 'of Spinnaker, who told it',
  told    bigint       NOT NULL COMMENT 'ms',
  PRIMARY KEY (grp, object),
  KEY grp_told_idx (grp, told)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- +goose Down
DROP TABLE fairlead_group_object;
