import axe from 'axe-core';
import type { Page } from 'playwright-core';

/** The axe rules that depend on colours. Only these need to be checked again in the dark colour scheme. */
const COLOUR_RULES = ['color-contrast', 'link-in-text-block'];

/** Returns the page's accessibility violations, each as the axe rule and the element that breaks it. */
export async function violations(page: Page, rules?: readonly string[]): Promise<string[]> {
  await page.evaluate(axe.source);
  const options = rules === undefined ? {} : { runOnly: rules };
  const found = await page.evaluate<axe.AxeResults>(`axe.run(${JSON.stringify(options)})`);
  return found.violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`));
}

export async function violationsInBothColours(page: Page): Promise<string[]> {
  await page.emulateMedia({ colorScheme: 'light' });
  const found = await violations(page);
  await page.emulateMedia({ colorScheme: 'dark' });
  return [...found, ...(await violations(page, COLOUR_RULES))];
}
