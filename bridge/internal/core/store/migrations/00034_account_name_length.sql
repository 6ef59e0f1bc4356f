-- +goose Up

-- Widen every column that holds an account name, a group name or a pattern. A value's length takes two bytes before and
-- after, so the server changes only metadata, regardless of a table's size. Older bridges keep working, and an
-- interrupted migration can repeat every statement.
ALTER TABLE fairlead_account
  MODIFY name varchar(255) NOT NULL COMMENT 'exact',
  MODIFY folded varchar(255) NOT NULL COMMENT 'lower case: names that differ only in case are refused';
ALTER TABLE fairlead_fence MODIFY account varchar(255) NOT NULL;
ALTER TABLE fairlead_session MODIFY account varchar(255) NOT NULL;
ALTER TABLE fairlead_operation
  MODIFY account varchar(255) NOT NULL,
  MODIFY grp varchar(255) NOT NULL DEFAULT '' COMMENT 'group through which the account was addressed';
ALTER TABLE fairlead_release MODIFY account varchar(255) NOT NULL;
ALTER TABLE fairlead_mode MODIFY pattern varchar(255) NOT NULL;
ALTER TABLE fairlead_pause MODIFY account varchar(255) NOT NULL;
ALTER TABLE fairlead_dynamic
  MODIFY name varchar(255) NOT NULL COMMENT 'exact',
  MODIFY folded varchar(255) NOT NULL COMMENT 'lower case: names that differ only in case are refused';
ALTER TABLE fairlead_wave_account
  MODIFY account varchar(255) NOT NULL,
  MODIFY held varchar(255) NULL COMMENT 'the account until it was taken back: it is in one wave at a time';
ALTER TABLE fairlead_answer MODIFY account varchar(255) NOT NULL;
ALTER TABLE fairlead_freeze MODIFY pattern varchar(255) NOT NULL;
ALTER TABLE fairlead_group_change MODIFY grp varchar(255) NOT NULL COMMENT 'the group';
ALTER TABLE fairlead_group_part MODIFY account varchar(255) NOT NULL;
ALTER TABLE fairlead_group_object MODIFY grp varchar(255) NOT NULL COMMENT 'the group';
ALTER TABLE fairlead_group MODIFY name varchar(255) NOT NULL;

-- +goose Down
ALTER TABLE fairlead_account
  MODIFY name varchar(90) NOT NULL COMMENT 'exact',
  MODIFY folded varchar(90) NOT NULL COMMENT 'lower case: names that differ only in case are refused';
ALTER TABLE fairlead_fence MODIFY account varchar(90) NOT NULL;
ALTER TABLE fairlead_session MODIFY account varchar(90) NOT NULL;
ALTER TABLE fairlead_operation
  MODIFY account varchar(90) NOT NULL,
  MODIFY grp varchar(90) NOT NULL DEFAULT '' COMMENT 'group through which the account was addressed';
ALTER TABLE fairlead_release MODIFY account varchar(90) NOT NULL;
ALTER TABLE fairlead_mode MODIFY pattern varchar(90) NOT NULL;
ALTER TABLE fairlead_pause MODIFY account varchar(90) NOT NULL;
ALTER TABLE fairlead_dynamic
  MODIFY name varchar(90) NOT NULL COMMENT 'exact',
  MODIFY folded varchar(90) NOT NULL COMMENT 'lower case: names that differ only in case are refused';
ALTER TABLE fairlead_wave_account
  MODIFY account varchar(90) NOT NULL,
  MODIFY held varchar(90) NULL COMMENT 'the account until it was taken back: it is in one wave at a time';
ALTER TABLE fairlead_answer MODIFY account varchar(90) NOT NULL;
ALTER TABLE fairlead_freeze MODIFY pattern varchar(90) NOT NULL;
ALTER TABLE fairlead_group_change MODIFY grp varchar(90) NOT NULL COMMENT 'the group';
ALTER TABLE fairlead_group_part MODIFY account varchar(90) NOT NULL;
ALTER TABLE fairlead_group_object MODIFY grp varchar(90) NOT NULL COMMENT 'the group';
ALTER TABLE fairlead_group MODIFY name varchar(90) NOT NULL;
