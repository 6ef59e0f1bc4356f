-- +goose Up

-- The accounts that each Clouddriver replica defines itself.
CREATE TABLE IF NOT EXISTS fairlead_builtin (
  replica     varchar(64) NOT NULL,
  digest      varchar(64) NOT NULL COMMENT 'of accounts',
  reported_at bigint      NOT NULL COMMENT 'ms',
  accounts    mediumtext  NOT NULL COMMENT 'JSON, without credentials',
  PRIMARY KEY (replica)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- The names that belong to Fairlead even if a built-in account has them.
CREATE TABLE IF NOT EXISTS fairlead_claim (
  name        varchar(255) NOT NULL,
  is_group    boolean      NOT NULL,
  reason      varchar(16)  NOT NULL,
  permissions text         NOT NULL COMMENT 'JSON; empty unless an operator stated them',
  PRIMARY KEY (name, is_group)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- Existing accounts and groups keep their names. "*" stands for the groups in the bridge configuration.
INSERT IGNORE INTO fairlead_claim SELECT account, FALSE, 'released', '' FROM fairlead_release;
INSERT IGNORE INTO fairlead_claim SELECT name, FALSE, 'upgrade', '' FROM fairlead_account WHERE NOT removing;
INSERT IGNORE INTO fairlead_claim SELECT name, TRUE, 'upgrade', '' FROM fairlead_group;
INSERT IGNORE INTO fairlead_claim SELECT '*', TRUE, 'upgrade', '' FROM fairlead_account LIMIT 1;

-- +goose Down
DROP TABLE fairlead_claim;
DROP TABLE fairlead_builtin;
