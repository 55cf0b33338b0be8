-- No function uses these, and no broker of schema 14 sends or reads them.
DROP TYPE queen.pop, queen.step_request, queen.step_record;
DROP TABLE queen.experiment_gains;
