export { Database } from '../around-a-transaction/database.js';
