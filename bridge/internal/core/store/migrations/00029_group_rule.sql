-- +goose Up

-- Groups that people made at run time. Bridges of earlier versions know those of their configuration alone.
CREATE TABLE fairlead_group (
  name       varchar(90)  NOT NULL,
  definition text         NOT NULL COMMENT 'JSON, as in accounts.groups',
  actor      varchar(255) NOT NULL COMMENT 'who set it',
  since      bigint       NOT NULL COMMENT 'ms',
  PRIMARY KEY (name)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- +goose Down
DROP TABLE fairlead_group;
