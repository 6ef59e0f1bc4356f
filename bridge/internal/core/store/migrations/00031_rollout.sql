-- +goose Up

-- Older bridges leave these columns at their defaults, and do not read the two tables.
ALTER TABLE fairlead_group_change
  ADD COLUMN pipeline    varchar(64)  NOT NULL DEFAULT '' COMMENT 'the execution without stage and task',
  ADD COLUMN task        varchar(64)  NOT NULL DEFAULT '' COMMENT 'of Clouddriver',
  ADD COLUMN stop_reason varchar(512) NOT NULL DEFAULT '' COMMENT 'asks the owner to stop',
  ADD COLUMN seq         bigint       NOT NULL DEFAULT 0 COMMENT 'of the last save',
  ADD COLUMN detail      mediumblob   COMMENT 'sealed: fingerprints of the objects in each member',
  ADD KEY pipeline_grp_idx (pipeline, grp),
  ADD KEY began_idx (began);

-- The objects that each rollout changes.
CREATE TABLE fairlead_group_target (
  object char(32)    NOT NULL COMMENT 'hash of kind/namespace/name',
  id     varchar(32) NOT NULL COMMENT 'of the rollout',
  began  bigint      NOT NULL COMMENT 'ms',
  PRIMARY KEY (object, id),
  KEY began_idx (began)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- When Orca last polled the task of a rollout. Any Clouddriver replica can receive the poll.
CREATE TABLE fairlead_task_poll (
  task   varchar(64) NOT NULL,
  polled bigint      NOT NULL COMMENT 'ms',
  PRIMARY KEY (task),
  KEY polled_idx (polled)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- +goose Down
DROP TABLE fairlead_group_target, fairlead_task_poll;
ALTER TABLE fairlead_group_change
  DROP KEY began_idx, DROP KEY pipeline_grp_idx,
  DROP COLUMN detail, DROP COLUMN seq, DROP COLUMN stop_reason, DROP COLUMN task, DROP COLUMN pipeline;
