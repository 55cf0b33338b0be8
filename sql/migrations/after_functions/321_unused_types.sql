-- No function uses these, and no broker of schema 13 sends or reads them.
DROP TYPE queen.due_work, queen.waiting_work;
