-- Only the claim of schema 8 used these.
DROP TYPE queen.piece, queen.key_limits;
