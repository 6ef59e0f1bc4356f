-- +goose Up

-- When somebody let groups go on although many accounts failed. Bridges of earlier versions have no brake.
CREATE TABLE fairlead_brake (
  id       tinyint      NOT NULL COMMENT '1',
  released bigint       NOT NULL COMMENT 'ms; failures before it do not count',
  actor    varchar(255) NOT NULL COMMENT 'who did it',
  PRIMARY KEY (id)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- +goose Down
DROP TABLE fairlead_brake;
