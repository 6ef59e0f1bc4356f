-- +goose Up

-- How far changes of groups came, so that another bridge goes on with one whose bridge has died. Bridges of earlier versions do not know of it.
CREATE TABLE fairlead_group_change (
  id          varchar(32)   NOT NULL,
  grp         varchar(90)   NOT NULL COMMENT 'the group',
  verb        varchar(32)   NOT NULL,
  target      varchar(512)  NOT NULL COMMENT 'kind, namespace and name',
  user        varchar(255)  NOT NULL,
  execution   varchar(64)   NOT NULL COMMENT 'of Orca',
  bridge      varchar(190)  NOT NULL COMMENT 'that does it',
  owner       varchar(32)   NOT NULL COMMENT 'another one for each process that goes on with it',
  state       varchar(16)   NOT NULL COMMENT 'running, complete, partial, refused, stopped or interrupted',
  waves       int           NOT NULL COMMENT 'that were begun',
  plan        mediumtext    NOT NULL COMMENT 'JSON: who is in which wave',
  command     varbinary(255) NOT NULL COMMENT 'sealed: the hash of what members do',
  printed     mediumblob    COMMENT 'sealed: what the first member answered',
  version     bigint        NOT NULL,
  began       bigint        NOT NULL COMMENT 'ms',
  seen        bigint        NOT NULL COMMENT 'ms; when its bridge wrote last',
  PRIMARY KEY (id),
  KEY grp_began_idx (grp, began),
  KEY state_seen_idx (state, seen)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- How the parts of members ended.
CREATE TABLE fairlead_group_part (
  id      varchar(32)   NOT NULL COMMENT 'of the change',
  account varchar(90)   NOT NULL,
  problem varchar(1024) NOT NULL COMMENT 'empty: the account has the change',
  PRIMARY KEY (id, account)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- +goose Down
DROP TABLE fairlead_group_part, fairlead_group_change;
