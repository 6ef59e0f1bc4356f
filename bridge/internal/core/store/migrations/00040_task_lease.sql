-- +goose Up
-- The Clouddriver tasks that run rollouts. Older bridges neither write nor read this table.
CREATE TABLE fairlead_task_lease (
  task      varchar(64) NOT NULL,
  rollout   varchar(32) NOT NULL,
  holder    varchar(64) NOT NULL COMMENT 'a Clouddriver process; empty after a release',
  from_orca boolean     NOT NULL,
  created   bigint      NOT NULL COMMENT 'ms',
  renewed   bigint      NOT NULL COMMENT 'ms',
  sealed    mediumblob  NULL COMMENT 'the checkpoint',
  PRIMARY KEY (task)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- +goose Down
DROP TABLE fairlead_task_lease;
