// jest.config.js maps `rxjs` to its bundle, which exports `rxjs/operators` as a property.
module.exports = require('rxjs').operators;
