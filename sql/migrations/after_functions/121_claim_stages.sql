-- Only the claim of schema 8 used this.
DROP TYPE queen.piece;
