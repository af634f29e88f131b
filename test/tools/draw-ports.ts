// Prints as many free ports as its argument says.
import { freePort } from '../../tools/redis-server/free-port.js';

const ports = await Promise.all(Array.from({ length: Number(process.argv[2]) }, freePort));
console.log(JSON.stringify(ports));
