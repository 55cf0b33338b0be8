-- 202_notice_indexes.sql replaces these.
DROP INDEX IF EXISTS queen.notices_due, queen.notices_line;
