-- +goose Up
CREATE TABLE fairlead_task_lease (
  task      varchar(64) COLLATE "C" NOT NULL,
  rollout   varchar(32) COLLATE "C" NOT NULL,
  holder    varchar(64) COLLATE "C" NOT NULL,
  from_orca boolean NOT NULL,
  created   bigint NOT NULL,
  renewed   bigint NOT NULL,
  sealed    bytea,
  PRIMARY KEY (task)
);

-- +goose Down
DROP TABLE fairlead_task_lease;
