-- +goose Up

-- Accounts that agents declare and do not get, for the lists of every bridge: they have no row among the accounts. Rows of a bridge that is gone do not count.
CREATE TABLE fairlead_refused (
  bridge   varchar(190)  NOT NULL,
  identity varchar(255)  NOT NULL COMMENT 'of the agent',
  account  varchar(190)  NOT NULL COMMENT 'as the agent names it, cut off',
  agent    varchar(255)  NOT NULL,
  reason   varchar(2048) NOT NULL,
  since    bigint        NOT NULL COMMENT 'ms',
  PRIMARY KEY (bridge, identity, account)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- +goose Down
DROP TABLE fairlead_refused;
