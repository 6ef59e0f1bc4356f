-- +goose Up
-- The accounts that are leaving their agents. Older bridges neither write nor read this table.
CREATE TABLE IF NOT EXISTS fairlead_return (
  account varchar(255) NOT NULL,
  cause   varchar(16)  NOT NULL,
  phase   varchar(16)  NOT NULL,
  outcome varchar(16)  NOT NULL,
  since   bigint       NOT NULL COMMENT 'ms; the start of the phase',
  PRIMARY KEY (account)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- +goose Down
DROP TABLE fairlead_return;
