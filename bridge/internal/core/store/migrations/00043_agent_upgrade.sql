-- +goose Up
-- The agent upgrades that may have left a Deployment changed.
CREATE TABLE IF NOT EXISTS fairlead_agent_upgrade (
  id         varchar(255) NOT NULL,
  account    varchar(255) NOT NULL,
  namespace  varchar(255) NOT NULL,
  deployment varchar(255) NOT NULL,
  bridge     varchar(255) NOT NULL,
  caller     varchar(255) NOT NULL,
  expires    bigint NOT NULL,
  PRIMARY KEY (id)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- +goose Down
DROP TABLE fairlead_agent_upgrade;
