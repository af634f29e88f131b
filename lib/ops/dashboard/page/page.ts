import { SCRIPT, SCRIPT_HASH, STYLE, STYLE_HASH } from './assets.js';

/**
 * The whole page is one response, so that proxies need only one address. The script loads the data from below that
 * address.
 */
export const PAGE = `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Locks</title>
<link rel="icon" href="data:,">
<style>${STYLE}</style>
</head>
<body>
<div id="page"></div>
<noscript><p class="problem">This page needs JavaScript.</p></noscript>
<script type="module">${SCRIPT}</script>
</body>
</html>
`;

/** The browser runs only this script and this style, by their hashes, and connects only to this server. */
export const POLICY = [
  "default-src 'none'",
  `script-src ${SCRIPT_HASH}`,
  `style-src ${STYLE_HASH}`,
  "connect-src 'self'",
  'img-src data:',
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join('; ');
