create table account (
  id text primary key,
  balance integer not null,
  -- The fencing token of the last holder that read the row to change it. Every token overflows an integer.
  token bigint not null default 0
);
