-- +goose Up

-- What a rollback needs to undo a rollout. Older bridges neither write nor read this table.
CREATE TABLE fairlead_group_previous (
  id      varchar(32)  NOT NULL COMMENT 'of the rollout',
  account varchar(255) NOT NULL COMMENT 'empty in the row of the group itself',
  part    tinyint      NOT NULL COMMENT '0: before the change, 1: after the change',
  grp     varchar(255) NOT NULL COMMENT 'the group',
  writer  varchar(32)  NOT NULL COMMENT 'only this writer can replace the row',
  pending boolean      NOT NULL COMMENT 'the rollout must be rolled back if it stops',
  size    int          NOT NULL COMMENT 'bytes',
  created bigint       NOT NULL COMMENT 'ms',
  sealed  mediumblob   NOT NULL,
  PRIMARY KEY (id, account, part),
  KEY created_size_idx (created, size),
  KEY pending_grp_idx (pending, grp)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- +goose Down
DROP TABLE fairlead_group_previous;
