name: A lock does something wrong
description: Two holders at once, a wait that does not end, an answer that is not what the README says
labels: [bug]
body:
  - type: markdown
    attributes:
      value: A vulnerability is reported in private, as SECURITY.md says.
  - type: textarea
    id: what
    attributes:
      label: What happened, and what should have
      description: With the least code that shows it, and the error or the warning as it was printed. Take out passwords, and keys that name people.
    validations: { required: true }
  - type: dropdown
    id: topology
    attributes:
      label: Topology
      options:
        [
          One server,
          Sentinel,
          Cluster,
          'Quorum of independent servers',
          'A hosted service or a proxy (say which below)',
          'memory:',
          nestjs-redis-lock/testing,
        ]
    validations: { required: true }
  - type: textarea
    id: versions
    attributes:
      label: Versions
      description: Of nestjs-redis-lock, Node, NestJS, ioredis, and of the server (`INFO server`). Several versions of the package at once? Say so.
      placeholder: |
        npx envinfo --npmPackages 'nestjs-redis-lock,@nestjs/*,ioredis' --binaries
    validations: { required: true }
  - type: textarea
    id: options
    attributes:
      label: Options
      description: What forRoot() got, without passwords, and the options of the lock. If you pass your own client, which options does it have?
    validations: { required: true }
  - type: input
    id: seed
    attributes:
      label: Seed
      description: Where a test, the simulation or the torture of this repository showed it, the seed that it printed, and the command.
      placeholder: SEED=421337 npm run test:all -- simulation
  - type: input
    id: rate
    attributes:
      label: How often
      placeholder: once in 20,000 locks, with 4 processes
