-- No function uses these, and no broker of schema 9 sends or reads them.
DROP TYPE queen.claimed_v2, queen.claim_round, queen.selection;
